#include "storage/volume.hpp"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <filesystem>

namespace dunlin::storage {

uint64_t share_of_volume(const std::string& path, uint64_t divisor, uint64_t bytes_max) {
  std::error_code fault;
  const uint64_t capacity = std::filesystem::space(path, fault).capacity;
  return fault || capacity == 0 ? bytes_max : std::min(bytes_max, capacity / divisor);
}

absl::Status check_volume(const std::string& path) {
  constexpr uint64_t capacity_min = 48 << 20;  // what a file system leaves of 64 MiB
  const uint64_t capacity = share_of_volume(path, 1, capacity_min);
  if (capacity >= capacity_min) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("node.data_dir: ", path, ": the volume has only ", capacity >> 20,
                   " MiB. Hint: use a volume of at least 64 MiB, or set store.sessions: memory"));
}

}  // namespace dunlin::storage
