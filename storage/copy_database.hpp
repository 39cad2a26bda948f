// Copies the files of a RocksDB database, also while a node writes to them: for backups, and for
// tools that look into the data of a running node.
//
//   if (auto s = storage::copy_database("data/sessions", "backup/sessions"); !s.ok()) return s;
//
// The copy has everything that was written before the call. `to` must not exist.
#pragma once

#include <absl/status/status.h>

#include <string>

namespace dunlin::storage {

absl::Status copy_database(const std::string& from, const std::string& to);
// Faster, on the same file system: the tables are hard links. So damage to them hits both.
absl::Status link_database(const std::string& from, const std::string& to);
// Reads every block and log of such a copy. DataLoss: the database is corrupt. `syncs`: false for
// store.sync: never.
absl::Status verify_database(const std::string& path, bool syncs);

}  // namespace dunlin::storage
