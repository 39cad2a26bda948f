#include "broker/access/catalog/former_users.hpp"

#include "broker/access/password_hash.hpp"

namespace dunlin::catalog {
namespace {

absl::StatusOr<std::string> hash_in_item(const store& items, const std::string& key) {
  const auto found = items.find_with_removed(key);
  if (!found.ok()) return found.status();
  return *found ? (*found)->credential_hash() : "";
}

absl::StatusOr<bool> has_present_user(const store& items, const std::string& name) {
  const auto found = items.find(std::string(user_kind) + name);
  if (!found.ok()) return found.status();
  return *found && (*found)->user().sign_mode().empty();
}

}  // namespace

std::string credential_hash(const User& u) {
  return u.secret().empty() ? u.hash() : access::hash_password(u.secret());
}

bool has_credential(const std::string& hash, const User& u) {
  if (u.secret().empty()) return u.hash() == hash;
  return access::is_password_hash(hash) && access::verify_hash(hash, u.secret());
}

absl::StatusOr<std::optional<Item>> find_listing(const store& items, const std::string& name) {
  auto found = items.find_with_removed(std::string(configured_kind) + name);
  if (!found.ok() || !*found) return found;
  const auto present = has_present_user(items, name);
  if (!present.ok()) return present.status();
  if (*present || (*found)->listed_by().empty() || (*found)->credential_hash().empty())
    found->reset();
  return found;
}

std::string describe_listing(const Item& listing) {
  return "the name is or was in access.users of node " + listing.listed_by(0) +
         "; if that user is gone, run `dunlin users remove NAME --purge`";
}

absl::StatusOr<std::string> find_former_user(const store& items, const std::string& name) {
  // A catalog that version 0.8 wrote can have both a user and a former one of access.users.
  const auto present = has_present_user(items, name);
  if (!present.ok()) return present.status();
  const auto listing = find_listing(items, name);
  if (!listing.ok()) return listing.status();
  if (*present || *listing) return "";
  auto hash = hash_in_item(items, std::string(user_kind) + name);
  if (!hash.ok() || !hash->empty()) return hash;
  return hash_in_item(items, std::string(configured_kind) + name);
}

absl::StatusOr<bool> precedes_external_user(const store& items, const std::string& name) {
  for (const std::string_view kind : {user_kind, configured_kind}) {
    const auto found = items.find_with_removed(std::string(kind) + name);
    if (!found.ok()) return found.status();
    if (*found && !(*found)->credential_hash().empty() && !(*found)->shared_its_name()) return true;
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
  const auto hash = hash_in_item(items, key);
  if (hash.ok() && !hash->empty()) changes.emplace_back().set_key(key);
  return hash.status();
}

}  // namespace dunlin::catalog
