// A certificate whose name is no user has the role `default`. So that removing a user never widens
// the permissions of its certificate, the catalog remembers each name that had any other
// permissions, as "restricted/NAME". Without its user, such a certificate is refused.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/access/catalog/catalog.hpp"

namespace dunlin::catalog {

inline constexpr std::string_view restricted_kind = "restricted/";

// Whether the user may lack a permission that the role `default` has.
bool is_restricted(const User& u);
absl::StatusOr<bool> is_restricted_name(const store& items, std::string_view name);
// Adds to `changes` what records this, unless the catalog has it already.
absl::Status set_restricted_name(const store& items, std::string_view name, bool restricted,
                                 std::vector<Item>& changes);

}  // namespace dunlin::catalog
