// Dead letters of one rule in the spool's database: a list, the oldest first. Private to
// the spool.
#pragma once

#include <absl/status/status.h>
#include <absl/status/statusor.h>

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "rules/spool.hpp"
#include "storage/database.hpp"

namespace dunlin::rules {

class dead_letters {
 public:
  dead_letters(storage::database& db, std::string rule);

  // Reads the size of each letter from the disk; only these stay in memory, 4 bytes each.
  absl::Status load();

  // Adds the letters to `batch`, which the caller writes.
  void add(const std::vector<dead_letter>& letters, rocksdb::WriteBatch& batch);
  void trim(dead_letter_limit limit, rocksdb::WriteBatch& batch);
  // Removes the `n` oldest that there were when the oldest had the number `first`.
  void remove(uint64_t n, uint64_t first, rocksdb::WriteBatch& batch);

  absl::StatusOr<std::vector<dead_letter>> list(size_t max, uint64_t from) const;
  const dead_letter_count& count() const { return count_; }

 private:
  void remove_oldest(rocksdb::WriteBatch& batch);

  storage::database& db_;
  std::string rule_;
  std::deque<uint32_t> sizes_;  // of each, the oldest first
  dead_letter_count count_;
};

}  // namespace dunlin::rules
