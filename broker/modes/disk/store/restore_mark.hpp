// Says that a store is a copy from the past. The next start owes each of its sessions a Session
// Present 0 (exchange_table.hpp), and removes the mark.
//
// It is an empty file beside the store's directory, where a repair and older versions leave it.
// `path` is that directory. Both changes are synced.
#pragma once

#include <absl/status/status.h>

#include <string>

namespace dunlin::store {

bool has_restore_mark(const std::string& path);
absl::Status add_restore_mark(const std::string& path);
absl::Status remove_restore_mark(const std::string& path);

}  // namespace dunlin::store
