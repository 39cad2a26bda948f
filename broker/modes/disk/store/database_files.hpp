// The files of the store: a RocksDB database with a column family for each store::family. Used by
// the store and by the tools that look into it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/modes/disk/store/pages.hpp"
#include "broker/routing/store/node_store.hpp"
#include "storage/database.hpp"

namespace dunlin::store {

storage::database_options files_at(std::string path, proto::Store sync = {},
                                   rocksdb::Env* env = nullptr);

struct found_messages {
  std::vector<mqtt::message_ptr> messages;  // in the order of the numbers; null: not there
  rocksdb::Status status;
};
found_messages find_messages(const storage::database& db, const std::vector<uint64_t>& numbers,
                             int64_t clock_ms);

// Reads for a ledger. `fault` gets the first failure, and has to outlive the result, as `db` has.
disk_reader reader_of(const storage::database& db, int64_t clock_ms, rocksdb::Status& fault);
// Calls f for each record of the family that a ledger loads, until it returns false.
rocksdb::Status for_each_record(const storage::database& db, family of,
                                const std::function<bool(const change&)>& f);

}  // namespace dunlin::store
