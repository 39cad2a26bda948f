// History in RocksDB.
//
// | key                    | value                                                       |
// | 'c' client level time  | the event                                                   |
// | 'm' message time       | the event again                                             |
// | 'g' number             | a group, which is deleted at once: last time, size and keys |
// | 's'                    | the size of all groups, the first number and the next one   |
#include <algorithm>
#include <span>
#include <utility>

#include "base/bytes.hpp"
#include "broker/operate/history/clocks.hpp"
#include "broker/operate/history/store.hpp"
#include "storage/database.hpp"

namespace dunlin::operate {
namespace {

class disk_history final : public history_store {
 public:
  disk_history(std::string path, const proto::Store& settings)
      : db_({.path = std::move(path),
             .name = "history",
             .families = {{"default", 4 << 20}},
             .sync = settings,
             .accepted = storage::accepted_loss::log_records}) {}

  absl::Status write(const std::vector<history_event>& events) override {
    if (auto s = prepare(); !s.ok()) return s;
    if (!db_.has_room())
      return absl::ResourceExhaustedError("less than store.reserve_bytes is free on the disk");
    rocksdb::WriteBatch batch;
    totals after = totals_;
    for (size_t at = 0; at < events.size(); at += group_events)
      add_group(std::span(events).subspan(at, std::min(group_events, events.size() - at)), after,
                batch);
    return commit(batch, after);
  }

  absl::StatusOr<bool> trim(int64_t before_us, uint64_t bytes_max) override {
    if (auto s = prepare(); !s.ok()) return s;
    rocksdb::WriteBatch batch;
    totals after = totals_;
    for (; after.first < after.next && batch.Count() < deletions_max; ++after.first) {
      const std::string key = numbered("g", after.first);
      std::string group;  // stays empty if a repair has lost it
      if (auto s = get(key, group); !s.ok()) return s;
      byte_reader in(group);
      if (in.number<int64_t>() >= before_us && after.bytes <= bytes_max) break;
      after.bytes -= std::min(after.bytes, in.number<uint64_t>());
      while (in.whole() && !in.rest().empty()) batch.Delete(in.string());
      batch.Delete(key);
    }
    if (batch.Count() == 0) return false;
    if (after.first == after.next) after.bytes = 0;
    if (auto s = commit(batch, after); !s.ok()) return s;
    return batch.Count() > deletions_max;
  }

  absl::StatusOr<std::vector<history_event>> read(const history_query& q) override {
    if (auto s = prepare(); !s.ok() && !(is_open_ && db_.lock_for_reading().ok())) return s;
    std::vector<history_event> found;
    absl::Status s;
    if (!q.message_id.empty())
      s = read_range(prefix('m', q.message_id), q, found);
    else
      for (char level = 0; level <= static_cast<char>(q.level); ++level)
        s.Update(read_range(prefix('c', q.client_id) + level, q, found));
    if (!s.ok()) return s;
    return found;
  }

 private:
  static constexpr size_t group_events = 32;
  static constexpr uint32_t deletions_max = 10'000;
  static constexpr uint64_t open_interval_ms = 10'000;  // an attempt may read all files
  struct totals {
    uint64_t bytes = 0, first = 0, next = 0;
  };

  static std::string prefix(char kind, std::string_view id) {
    const history_key key = history_key_of(id);
    return kind + std::string(key.begin(), key.end());
  }
  static std::string numbered(std::string key, uint64_t number) {
    put_key_number(key, number);
    return key;
  }

  static void add_group(std::span<const history_event> events, totals& sum,
                        rocksdb::WriteBatch& batch) {
    std::string keys;
    uint64_t bytes = 0;
    int64_t last_us = 0;
    for (const history_event& e : events) {
      const std::string value = encode_history_event(e);
      const auto put = [&](std::string range) {
        const std::string key = numbered(std::move(range), e.at_us);
        batch.Put(key, value);
        put_string(keys, key);
        bytes += 2 * key.size() + value.size();
      };
      if (!e.client_id.empty()) put(prefix('c', e.client_id) + static_cast<char>(e.level));
      if (!e.message_id.empty()) put(prefix('m', e.message_id));
      last_us = std::max(last_us, e.at_us);
    }
    std::string head;
    put_number(head, last_us);
    put_number(head, bytes);
    batch.Put(numbered("g", sum.next++), head + keys);
    sum.bytes += bytes;
  }

  absl::Status prepare() {
    if (is_open_) return db_.recover([this] { return load(); });
    if (steady_clock_ms() < next_open_ms_) return open_error_;
    open_error_ = db_.open();
    next_open_ms_ = steady_clock_ms() + open_interval_ms;
    if (!open_error_.ok()) return open_error_;
    is_open_ = true;
    return load();
  }

  absl::Status load() {
    std::string value;
    absl::Status s = get("s", value);
    byte_reader in(value);
    totals_ = {in.number<uint64_t>(), in.number<uint64_t>(), in.number<uint64_t>()};
    return s;
  }

  absl::Status get(const std::string& key, std::string& value) {
    const rocksdb::Status s = db_->Get({}, key, &value);
    return s.ok() || s.IsNotFound() ? absl::OkStatus() : db_.read_error("cannot be read", s);
  }

  absl::Status commit(rocksdb::WriteBatch& batch, const totals& after) {
    std::string value;
    for (const uint64_t n : {after.bytes, after.first, after.next}) put_number(value, n);
    batch.Put("s", value);
    absl::Status s = db_.write(batch, /*durable=*/false);
    if (s.ok()) totals_ = after;
    return s;
  }

  absl::Status read_range(const std::string& range, const history_query& q,
                          std::vector<history_event>& found) {
    const std::string first = numbered(range, q.since_us), end = numbered(range, q.before_us);
    const rocksdb::Slice lower(first), upper(end);
    rocksdb::ReadOptions options;
    options.iterate_lower_bound = &lower;
    options.iterate_upper_bound = &upper;
    const std::unique_ptr<rocksdb::Iterator> at(db_->NewIterator(options));
    at->SeekToLast();
    for (size_t left = q.most; left > 0 && at->Valid(); --left, at->Prev())
      found.push_back(decode_history_event(at->value().ToStringView()));
    return at->status().ok() ? absl::OkStatus() : db_.read_error("cannot be read", at->status());
  }

  storage::database db_;
  bool is_open_ = false;
  absl::Status open_error_;
  uint64_t next_open_ms_ = 0;
  totals totals_;
};

}  // namespace

std::unique_ptr<history_store> make_disk_history(std::string path, const proto::Store& settings) {
  return std::make_unique<disk_history>(std::move(path), settings);
}

}  // namespace dunlin::operate
