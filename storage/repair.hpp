// Repairs the damaged files of a RocksDB database and keeps every record that can be read. Private
// to storage::database.
//
// RocksDB's own repair moves each damaged file into the folder "lost" of the database. It keeps what
// can be read of a log, but nothing of a table, which holds many megabytes. So repair() then copies
// the readable records of the lost tables back. A record that was deleted a short time ago may come
// back, too.
#pragma once

#include <rocksdb/db.h>

#include <string>
#include <vector>

namespace dunlin::storage {

// RocksDB takes a cut list of files (MANIFEST) for an older one, and deletes the tables that it
// lacks. So ask before the database is opened. Returns the name of that file, or nothing.
std::string cut_manifest(const std::string& path);

// Whether the last record of every log is whole. Then no damage in them comes from a torn write.
// RocksDB cannot tell: it reads nothing behind a damaged record in the same block.
bool logs_end_whole(const std::string& path);

rocksdb::Status repair(const std::string& path, const rocksdb::DBOptions& options,
                       const std::vector<rocksdb::ColumnFamilyDescriptor>& families);

}  // namespace dunlin::storage
