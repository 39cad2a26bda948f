// Grants of users who log in with a JWT or through the authentication service, and so are not in
// the catalog (access.external_grants). They extend such a login, and admit nobody.
//
// The item "grants/NAME" has all grants of one name. The functions read the disk.
#pragma once

#include <absl/status/status.h>

#include <string>
#include <string_view>
#include <vector>

#include "broker/access/catalog/catalog.hpp"

namespace dunlin::catalog {

inline constexpr std::string_view external_grants_kind = "grants/";

// Without grants, it is the item's removal.
Item external_grants_item(std::string_view name, Grants all);
// Adds to `changes` what removes the name's grants that allow, if it has any. Denials stay, because
// the user's tokens may still be valid.
absl::Status remove_external_permissions(const store& items, std::string_view name,
                                         std::vector<Item>& changes);

}  // namespace dunlin::catalog
