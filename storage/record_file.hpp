// Reads RocksDB's write-ahead logs and its MANIFEST, which share one record format. Private to
// storage/.
//
// RocksDB cannot be asked where such a file is damaged: it takes a corrupt length for a torn end,
// and opening the database then deletes the evidence.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace dunlin::storage {

struct record_scan {
  bool failed = false;        // the file cannot be opened or read
  uint64_t intact_bytes = 0;  // up to the end of the last record before any damage
  bool damaged = false;       // some bytes belong to no intact record
};

// Calls `take` for each intact record. `after_damage`: damaged bytes precede it in this file.
record_scan read_records(const std::string& path,
                         const std::function<void(std::string_view, bool after_damage)>& take);

}  // namespace dunlin::storage
