// Grants of users who log in with a JWT or through the authentication service, and so are not in
// the catalog (access.external_grants). They extend such a login, and admit nobody.
//
// The item "grants/NAME" has all grants of one name. Functions that take the store read the disk.
//
//   verdict v = check_token(l, keys);
//   if (lacks_external_grants(v)) v = add_external_grants(std::move(v), items);
#pragma once

#include <absl/status/statusor.h>

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/catalog/accounts.hpp"

namespace dunlin::catalog {

inline constexpr std::string_view external_grants_kind = "grants/";

// Whether the verdict admits an external user, and has not passed add_external_grants() yet.
bool lacks_external_grants(const verdict& v);
// Extends the role of `v`, and keeps the grants in `found.entry`. Refuses `v.user` if the catalog
// has a user of that name, whose grants and denials would otherwise seem to apply to this login.
verdict add_external_grants(verdict v, const store& items);
// The same for a CONNECT, which also has to wait for the purge of a former user of its name.
verdict admit_external_user(verdict v, const store& items,
                            const std::function<void(const std::string&)>& purge_former_user);
inline constexpr std::string_view former_user_is_being_purged =
    "the sessions of a former user of this name are being removed";
// `v.cause`, or that a catalog user has kept the login from the authentication service.
std::string_view cause_with_external_grants(const login& l, const verdict& v);

absl::StatusOr<Grants> find_external_grants(const store& items, std::string_view name);
// Without grants, it is the item's removal.
Item external_grants_item(std::string_view name, Grants all);
// Adds to `changes` what removes the name's grants that allow, if it has any. Denials stay, because
// the user's tokens may still be valid.
absl::Status remove_external_permissions(const store& items, std::string_view name,
                                         std::vector<Item>& changes);

// What keeps a name or an item out of the catalog; empty: nothing.
std::string fault_of_external_name(std::string_view name);
std::string fault_of_external_grants(const Item& item);

}  // namespace dunlin::catalog
