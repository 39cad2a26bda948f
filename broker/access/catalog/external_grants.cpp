#include "broker/access/catalog/external_grants.hpp"

#include <memory>
#include <utility>

#include "base/log.hpp"
#include "base/utf8.hpp"
#include "broker/access/authenticate.hpp"
#include "broker/access/catalog/former_users.hpp"

namespace dunlin::catalog {
namespace {

std::string external_grants_key(std::string_view name) {
  return std::string(external_grants_kind).append(name);
}

// Connections without grants share one.
std::shared_ptr<const User> entry_with_grants(Grants all) {
  static const auto none = std::make_shared<const User>();
  if (all.grants().empty()) return none;
  const auto entry = std::make_shared<User>();
  entry->mutable_grants()->Swap(all.mutable_grants());
  return entry;
}

verdict unreadable_catalog(const absl::Status& s) {
  log::error("catalog_not_read", {{"error", std::string(s.message())}});
  return {mqtt::reason::server_unavailable, "the node cannot read its catalog"};
}

}  // namespace

bool lacks_external_grants(const verdict& v) {
  return v.code == mqtt::reason::success && v.is_elsewhere && !v.in_catalog && !v.found.entry;
}

verdict add_external_grants(verdict v, const store& items) {
  verdict namesake = check_id_is_free(v.user, items);
  if (namesake.code == mqtt::reason::server_unavailable) return namesake;
  if (namesake.code != mqtt::reason::success)
    return {.code = mqtt::reason::bad_user_name_or_password,
            .why = "the catalog has a user \"" + v.user + "\", which has its own login",
            .cause =
                "access.external_grants is on; if that entry exists only for grants, move them "
                "(docs/security/external-grants.md)"};
  auto grants = find_external_grants(items, v.user);
  if (!grants.ok()) return unreadable_catalog(grants.status());
  v.found.entry = entry_with_grants(std::move(*grants));
  v.role = with_grants(std::move(v.role), *v.found.entry);
  return v;
}

verdict admit_external_user(verdict v, const store& items,
                            const std::function<void(const std::string&)>& purge_former_user) {
  v = add_external_grants(std::move(v), items);
  if (v.code != mqtt::reason::success) return v;
  const auto has_former_user = precedes_external_user(items, v.user);
  if (!has_former_user.ok()) return unreadable_catalog(has_former_user.status());
  if (!*has_former_user) return v;
  if (const auto listing = find_listing(items, v.user); listing.ok() && *listing)
    return {mqtt::reason::server_unavailable, describe_listing(**listing)};
  purge_former_user(v.user);
  return {mqtt::reason::server_unavailable, std::string(former_user_is_being_purged)};
}

std::string_view cause_with_external_grants(const login& l, const verdict& v) {
  if (v.cause != access::cause_wrong_password || (l.users && l.users->has(l.user_name)) ||
      !sources_of_this_node().service)
    return v.cause;
  return "wrong password of the catalog's user of this name, so access.http was not asked";
}

absl::StatusOr<Grants> find_external_grants(const store& items, std::string_view name) {
  auto found = items.find(external_grants_key(name));
  if (!found.ok()) return found.status();
  return *found ? std::move(*(*found)->mutable_external_grants()) : Grants();
}

Item external_grants_item(std::string_view name, Grants all) {
  Item item;
  item.set_key(external_grants_key(name));
  if (all.grants().empty()) return item;
  item.set_revoked(false);  // see Item in proto/catalog.proto
  *item.mutable_external_grants() = std::move(all);
  return item;
}

absl::Status remove_external_permissions(const store& items, std::string_view name,
                                         std::vector<Item>& changes) {
  const auto before = find_external_grants(items, name);
  if (!before.ok()) return before.status();
  Grants denials;
  for (const Right& g : before->grants())
    if (!g.deny().empty()) *denials.add_grants() = g;
  if (denials.grants_size() < before->grants_size())
    changes.push_back(external_grants_item(name, std::move(denials)));
  return absl::OkStatus();
}

std::string fault_of_external_name(std::string_view name) {
  const bool is_name = !name.empty() && name.size() <= 65'535 && utf8_valid(name) &&
                       name.find('\0') == std::string_view::npos;
  return is_name ? "" : "a user name has 1 to 65535 bytes of UTF-8, without NUL";
}

std::string fault_of_external_grants(const Item& item) {
  if (!item.has_revoked() || item.revoked() || item.external_grants().grants().empty())
    return "the key does not match the item";
  User u;
  *u.mutable_grants() = item.external_grants().grants();
  const std::string fault = fault_of_external_name(item.key().substr(external_grants_kind.size()));
  return fault.empty() ? fault_of_rights(u) : fault;
}

}  // namespace dunlin::catalog
