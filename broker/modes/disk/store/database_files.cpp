#include "broker/modes/disk/store/database_files.hpp"

#include <memory>
#include <utility>

#include "base/bytes.hpp"
#include "broker/modes/disk/store/pieces.hpp"

namespace dunlin::store {

storage::database_options files_at(std::string path, proto::Store sync, rocksdb::Env* env) {
  return {.path = std::move(path),
          .name = "session store",
          .families = {{"default", 8 << 20},
                       {"sessions", 16 << 20},
                       {"groups", 16 << 20},
                       {"messages", 64 << 20},
                       {"kept", 16 << 20}},
          .sync = std::move(sync),
          .env = env,
          .keeps_repair_note = true};
}

found_messages find_messages(const storage::database& db, const std::vector<uint64_t>& numbers,
                             int64_t clock_ms) {
  const std::unique_ptr<rocksdb::Iterator> at(
      db->NewIterator({}, db.family(static_cast<size_t>(messages_family))));
  rocksdb::Status first_fault;  // the iterator forgets it at its next seek
  auto all = read_messages(numbers, clock_ms, [&](uint64_t number) -> piece {
    std::string key;
    put_key_number(key, number);
    at->SeekForPrev(key);
    if (first_fault.ok()) first_fault = at->status();
    if (!at->Valid()) return {};
    return {key_number(at->key().ToStringView()), at->value().ToString()};
  });
  return {std::move(all), first_fault};
}

}  // namespace dunlin::store
