// Sizes that follow the volume of a database, so that its logs and its garbage never fill a small
// one.
#pragma once

#include <absl/status/status.h>

#include <cstdint>
#include <string>

namespace dunlin::storage {

// The part of the volume at `path`, at most `bytes_max`, and `bytes_max` if its size is unknown.
uint64_t share_of_volume(const std::string& path, uint64_t divisor, uint64_t bytes_max);

// An error if the volume is too small for the disk mode.
absl::Status check_volume(const std::string& path);

}  // namespace dunlin::storage
