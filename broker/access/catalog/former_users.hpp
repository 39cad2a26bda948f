// What the catalog remembers of a removed user: a hash of its password. A user that returns with
// that password finds its sessions and open commands. Before the name gets another one, they are
// purged, by purge_former_user() of broker/api/handle_catalog.hpp.
//
// The hash is part of the removal of "user/NAME" or "configured/NAME", so it stays for 30 days.
//
// A user that a node still lists in access.users is no former one, even if that node has stopped,
// because nobody knows whether it will return. Nothing is purged then, and later users are refused.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/catalog/catalog.hpp"

namespace dunlin::catalog {

inline constexpr std::string_view user_kind = "user/";
inline constexpr std::string_view configured_kind = "configured/";  // a user of access.users

// For Item.credential_hash.
std::string credential_hash(const User& u);
bool has_credential(const std::string& hash, const User& u);

// "configured/NAME", if a node lists the name and the catalog has no such user.
absl::StatusOr<std::optional<Item>> find_listing(const store& items, const std::string& name);
// For a later user: why it is refused, and what to do.
std::string describe_listing(const Item& listing);

// The hash of the former user of this name. Empty: there is none.
absl::StatusOr<std::string> find_former_user(const store& items, const std::string& name);
// Whether a former or listed user may have sessions that an external user of its name must not get.
absl::StatusOr<bool> precedes_external_user(const store& items, const std::string& name);
// Adds to `changes` what forgets a former or listed user, of either kind or of one.
absl::Status forget_former_user(const store& items, const std::string& name,
                                std::vector<Item>& changes);
absl::Status forget_former_user(const store& items, std::string_view kind, const std::string& name,
                                std::vector<Item>& changes);

}  // namespace dunlin::catalog
