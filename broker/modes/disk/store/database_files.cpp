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

disk_reader reader_of(const storage::database& db, int64_t clock_ms, rocksdb::Status& fault) {
  return {.messages =
              [&db, clock_ms, &fault](const std::vector<uint64_t>& numbers) {
                found_messages all = find_messages(db, numbers, clock_ms);
                if (fault.ok()) fault = all.status;
                return std::move(all.messages);
              },
          .record =
              [&db, &fault](const std::string& key) {
                std::string value;
                const auto s =
                    db->Get({}, db.family(static_cast<size_t>(messages_family)), key, &value);
                if (fault.ok() && !s.IsNotFound()) fault = s;
                return s.ok() ? value : std::string();
              },
          .has_failed = [&fault] { return !fault.ok(); }};
}

rocksdb::Status for_each_record(const storage::database& db, family of,
                                const std::function<bool(const change&)>& f) {
  const rocksdb::Slice prefix = of == messages_family ? page_heads_prefix : "";
  const std::string end = page_head_key(UINT64_MAX);
  const rocksdb::Slice bound(end);
  rocksdb::ReadOptions how;
  if (of == messages_family) how.iterate_upper_bound = &bound;
  const std::unique_ptr<rocksdb::Iterator> at(
      db->NewIterator(how, db.family(static_cast<size_t>(of))));
  change c{of, {}};
  for (at->Seek(prefix); at->Valid(); at->Next()) {
    c.key = at->key().ToStringView();
    c.value = at->value().ToStringView();
    if (!f(c))
      return rocksdb::Status::NotSupported(
          "unknown value format: another version of dunlin has written it. Use that version again");
  }
  return at->status();
}

}  // namespace dunlin::store
