// Replaces the secret of a device credential. Pure.
//
// With a grace period, the item keeps the previous secret until the device logs in with the new
// one, or until a deadline. It also keeps its version, so no connection ends.
//
//   wanted.set_grace_s(3600);
//   const absl::StatusOr<Item> next = replace_device(before, wanted, wall_clock_ms());
#pragma once

#include <absl/status/statusor.h>

#include <cstdint>
#include <string_view>

#include "proto/catalog.pb.h"

namespace dunlin::catalog {

enum class used_secret : uint8_t { none, current, previous };
used_secret find_used_secret(const Item& item, std::string_view signature,
                             std::string_view client_id, int64_t now_ms);

// `wanted` has a key and a secret, and `before` may be empty. FailedPrecondition: the grace period
// cannot be kept.
absl::StatusOr<Item> replace_device(const Item& before, const Device& wanted, int64_t now_ms);
// These two keep the version of the credential.
Item with_role_of(const Device& wanted, Item item);
Item without_previous_secret(Item item);

}  // namespace dunlin::catalog
