// Sizes that follow the volume of a database, so that its logs and its garbage never fill a small
// one.
#pragma once

#include <absl/status/status.h>

#include <cstdint>
#include <string>

namespace dunlin::storage {

// The part of the volume at `path`, at most `bytes_max`, and `bytes_max` if its size is unknown.
uint64_t share_of_volume(const std::string& path, uint64_t divisor, uint64_t bytes_max);

// Space that no other program can take. It is a file without a name, so it ends with the process.
class ballast {
 public:
  ballast() = default;
  ballast(const ballast&) = delete;
  ~ballast() { release(); }

  // Does nothing if it holds any, or if the file system cannot reserve space.
  void hold(const std::string& folder, uint64_t bytes);
  void release();

 private:
  int file_ = -1;
};

// An error if the volume is too small for the disk mode.
absl::Status check_volume(const std::string& path);

}  // namespace dunlin::storage
