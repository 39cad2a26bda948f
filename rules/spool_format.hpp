// How the spool's database looks: its column families, keys and values. Private to the spool.
#pragma once

#include <rocksdb/iterator.h>
#include <rocksdb/slice.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "rules/spool.hpp"

namespace dunlin::rules {

// Column families, in the order in which the database is opened.
enum spool_family : size_t {
  entries_family,       // rule, sequence -> entry
  dead_letters_family,  // rule, number -> dead letter
  // "low/" rule -> first sequence and message number; "source/" rule -> source;
  // "former/" rule -> former_sources; "mark/" consumer, NUL, partition -> commit_mark
  meta_family,
};

// Keys of one rule are together and in order: the rule, a NUL (no rule ID has one), the number.
std::string spool_key(std::string_view rule, uint64_t number);
bool is_key_of(std::string_view rule, const rocksdb::Slice& key);

// `bytes_before`: of all entries of the rule so far, so that a backlog's size is the difference of
// two entries. The records follow the head.
std::string encode_entry_head(const spool_entry& e, uint64_t bytes_before);
struct decoded_entry {
  spool_entry entry;  // without records
  uint64_t bytes_before = 0;
  std::string_view records;
};
// False when the value is not an entry.
bool decode_entry(const rocksdb::Slice& key, const rocksdb::Slice& value, decoded_entry& out);

inline constexpr const char* source_prefix = "source/";
std::string new_source();
// Gives new messages another source than the backlog has. Returns the keys and values to write.
std::vector<property> renew_source(const std::string& rule, spool_state& state);
former_sources decode_sources(std::string_view value);

std::string encode_mark(const commit_mark& m);
// The marks whose keys begin with `prefix`, by the rest of the key.
commit_marks read_marks(rocksdb::Iterator& at, const std::string& prefix);

}  // namespace dunlin::rules
