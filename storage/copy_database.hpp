// Copies the files of a RocksDB database, also while a node writes to them: for backups, and for
// tools that look into the data of a running node.
//
//   if (auto s = storage::copy_database("data/sessions", "backup/sessions"); !s.ok()) return s;
//
// The copy has everything that was written before the call. `to` must not exist.
#pragma once

#include <absl/status/status.h>

#include <functional>
#include <string>

#include "storage/directory_lock.hpp"

namespace dunlin::storage {

// Writes only to `to`, and needs a descriptor for each file. Asks `is_cancelled` between files.
absl::Status copy_database(const std::string& from, const std::string& to,
                           const std::function<bool()>& is_cancelled = {});
// Faster, on the same file system: the tables are hard links. So damage to them hits both.
absl::Status link_database(const std::string& from, const std::string& to);
// Reads every block and log of such a copy. DataLoss: the database is corrupt. `syncs`: false for
// store.sync: never.
absl::Status verify_database(const std::string& path, bool syncs);

// Removes the linked copies that killed tools have left in a data directory: NAME.read-PID, and
// NAME.copy-PID of 0.6. They keep deleted tables on the volume. Does nothing while a tool runs.
void remove_abandoned_copies(const std::string& data_dir);

// A tool holds this while it has linked copies. It first removes the abandoned ones.
class copies_in_use {
 public:
  explicit copies_in_use(const std::string& data_dir);

 private:
  directory_flock lock_;
};

}  // namespace dunlin::storage
