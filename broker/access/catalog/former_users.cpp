#include "broker/access/catalog/former_users.hpp"

#include "broker/access/password_hash.hpp"

namespace dunlin::catalog {
namespace {

absl::StatusOr<std::string> hash_in_removal(const store& items, const std::string& key) {
  const auto found = items.find_with_removed(key);
  if (!found.ok()) return found.status();
  return *found && (*found)->what_case() == Item::WHAT_NOT_SET ? (*found)->credential_hash() : "";
}

}  // namespace

std::string credential_hash(const User& u) {
  return u.secret().empty() ? u.hash() : access::hash_password(u.secret());
}

bool has_credential(const std::string& hash, const User& u) {
  if (u.secret().empty()) return u.hash() == hash;
  return access::is_password_hash(hash) && access::verify_hash(hash, u.secret());
}

absl::StatusOr<std::string> find_former_user(const store& items, const std::string& name) {
  // Version 0.8 adds a user without forgetting the former one of access.users.
  const auto present = items.find(std::string(user_kind) + name);
  if (!present.ok()) return present.status();
  if (*present && (*present)->user().sign_mode().empty()) return "";
  auto hash = hash_in_removal(items, std::string(user_kind) + name);
  if (!hash.ok() || !hash->empty()) return hash;
  return hash_in_removal(items, std::string(configured_kind) + name);
}

absl::StatusOr<bool> precedes_external_user(const store& items, const std::string& name) {
  for (const std::string_view kind : {user_kind, configured_kind}) {
    const auto found = items.find_with_removed(std::string(kind) + name);
    if (!found.ok()) return found.status();
    if (*found && (*found)->what_case() == Item::WHAT_NOT_SET &&
        !(*found)->credential_hash().empty() && !(*found)->shared_its_name())
      return true;
  }
  return false;
}

absl::Status forget_former_user(const store& items, const std::string& name,
                                std::vector<Item>& changes) {
  absl::Status s = forget_former_user(items, user_kind, name, changes);
  s.Update(forget_former_user(items, configured_kind, name, changes));
  return s;
}

absl::Status forget_former_user(const store& items, std::string_view kind, const std::string& name,
                                std::vector<Item>& changes) {
  const std::string key = std::string(kind) + name;
  const auto hash = hash_in_removal(items, key);
  if (hash.ok() && !hash->empty()) changes.emplace_back().set_key(key);
  return hash.status();
}

}  // namespace dunlin::catalog
