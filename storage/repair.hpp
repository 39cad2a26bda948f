// Rebuilds a damaged RocksDB database. Private to storage::database.
//
// It copies every record that RocksDB can still vouch for into a new directory, and switches to
// that directory only when it is complete. So a repair that fails or is interrupted changes
// nothing. A key whose newest version may have been in an unreadable block is dropped: an older
// version never takes its place. That cannot be promised for a lost part of a log, whose keys are
// unknown.
#pragma once

#include <string>
#include <vector>

#include "storage/database.hpp"
#include "storage/examine.hpp"

namespace dunlin::storage {

// Adds a sentence to `lost` for each loss. Corruption: the repair would lose more than `accepted`.
rocksdb::Status repair(const database_files& f, accepted_loss accepted,
                       std::vector<std::string>& lost);

// Completes a repair that was interrupted while it switched directories. Call it before the
// directory is created or opened.
void finish_repair(const std::string& path);

// Whether the database was repaired since the last call, also by another process.
bool take_repair_note(const std::string& path);
bool has_repair_note(const std::string& path);

}  // namespace dunlin::storage
