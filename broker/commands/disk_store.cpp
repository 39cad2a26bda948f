// Keys, where CLIENT is a hash of the client ID and numbers are big-endian:
//
//   a CLIENT ID       Record
//   b CLIENT ID       Content
//   c                 Totals          This key and the following ones are rebuilt after a repair.
//   c CLIENT          ClientIndex
//   d DUE CLIENT ID
//   n CLIENT NUMBER   ID
//   q CLIENT NUMBER   ID              if it is deliverable
//   r CLIENT NUMBER   ID              if it awaits a reply
//
// A store of version 0.5 has neither q nor r, and its totals are in t.
#include "broker/commands/disk_store.hpp"

#include <rocksdb/write_batch.h>

#include <algorithm>
#include <map>

#include "base/crypto.hpp"
#include "base/wall_clock.hpp"
#include "storage/database.hpp"

namespace dunlin::command {
namespace {

std::string client_key(std::string_view client_id) {
  return crypto::sha256(client_id).substr(0, 16);
}

std::string big_endian(int64_t n) {
  const uint64_t swapped = __builtin_bswap64(static_cast<uint64_t>(n));
  return {reinterpret_cast<const char*>(&swapped), sizeof swapped};
}

std::string due_key(const std::string& client, const Record& r) {
  return 'd' + big_endian(r.due_ms()) + client + r.id();
}

constexpr const char *totals_key = "c", *totals_key_0_5 = "t";

// Empty: the record is final.
std::string open_key(const std::string& client, const Record& r) {
  if (is_final(r)) return {};
  return (is_deliverable(r) ? 'q' : 'r') + client + big_endian(r.number());
}

void add_open(const std::string& client, const Record& r, ClientIndex& index,
              rocksdb::WriteBatch& batch) {
  if (is_final(r)) return;
  batch.Put(open_key(client, r), r.id());
  if (!is_deliverable(r)) return index.set_awaiting_reply(index.awaiting_reply() + 1);
  if (index.deliverable() == 0 || r.number() < index.deliverable_from())
    index.set_deliverable_from(r.number());
  index.set_deliverable(index.deliverable() + 1);
}

void remove_open(const std::string& client, const Record& r, ClientIndex& index,
                 rocksdb::WriteBatch& batch) {
  batch.Delete(open_key(client, r));
  if (!is_deliverable(r)) return index.set_awaiting_reply(index.awaiting_reply() - 1);
  index.set_deliverable(index.deliverable() - 1);
}

proto::Store always_syncing(proto::Store s) {
  s.set_sync(proto::Store::ALWAYS);
  return s;
}

class disk_store final : public command_store {
 public:
  disk_store(const std::string& path, const proto::Store& settings, session_lookup sessions)
      : db_({.path = path,
             .name = "command store",
             .families = {{"default", 16 << 20, /*read_by_key=*/true}},
             .sync = always_syncing(settings),
             .accepted = storage::accepted_loss::none}),
        sessions_(std::move(sessions)) {}

  absl::Status open();
  absl::Status for_each(const std::function<void(entry)>& take);

  bool is_shared() const override { return false; }
  absl::StatusOr<snapshot> load(const std::vector<selection>& all, bool confirmed) override;
  absl::StatusOr<std::set<size_t>> commit(const std::vector<client_state>& all) override;
  absl::StatusOr<due_records> due(size_t most) override;
  absl::StatusOr<std::vector<Record>> list(const page_query& q) override;
  absl::StatusOr<slice> read_slice(const slice_query& q) override;

 private:
  // Begins a call. The reads after it collect their errors in error_.
  absl::Status begin();
  std::optional<std::string> get(const std::string& key);
  template <class Message>
  std::optional<Message> get_as(const std::string& key) {
    const auto bytes = get(key);
    if (!bytes) return std::nullopt;
    if (Message m; m.ParseFromString(*bytes)) return m;
    error_.Update(absl::InternalError("command store: a record cannot be parsed"));
    return std::nullopt;
  }
  // Until `take` returns false.
  void scan(const std::string& from, const std::string& end,
            const std::function<bool(const std::string& key, const std::string& value)>& take);
  // The first IDs under `prefix`, by their numbers.
  std::map<int64_t, std::string> scan_ids(const std::string& prefix, int64_t from, int64_t most);
  totals read_totals(const char* key = totals_key);
  client_state load_client(const selection& s, int64_t& content_bytes);
  void write_client(const client_state& c, rocksdb::WriteBatch& batch, totals& total);
  absl::Status write_with_totals(rocksdb::WriteBatch& batch, const totals& total);
  absl::Status rebuild_indexes();
  absl::Status upgrade_indexes();

  storage::database db_;
  const session_lookup sessions_;
  absl::Status error_;
  int64_t first_due_ms_ = 0;  // none is earlier, so a sweep skips the deleted keys before it
};

absl::Status disk_store::open() {
  if (auto s = db_.open(); !s.ok()) return s;
  if (db_.was_repaired()) return rebuild_indexes();
  if (get(totals_key_0_5)) return upgrade_indexes();
  return get(totals_key) || !error_.ok() ? error_ : rebuild_indexes();
}

// Nothing is read after a failed write: that write may still turn out to have happened.
absl::Status disk_store::begin() { return error_ = db_.recover(); }

std::optional<std::string> disk_store::get(const std::string& key) {
  std::string value;
  const rocksdb::Status s = db_->Get({}, key, &value);
  if (s.ok()) return value;
  if (!s.IsNotFound()) error_.Update(db_.read_error("cannot be read", s));
  return std::nullopt;
}

void disk_store::scan(const std::string& from, const std::string& end,
                      const std::function<bool(const std::string&, const std::string&)>& take) {
  if (from >= end) return;
  const rocksdb::Slice bound(end);
  rocksdb::ReadOptions options;
  options.iterate_upper_bound = &bound;
  const std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(options));
  it->Seek(from);
  while (it->Valid() && error_.ok() && take(it->key().ToString(), it->value().ToString()))
    it->Next();
  if (!it->status().ok()) error_.Update(db_.read_error("cannot be read", it->status()));
}

std::map<int64_t, std::string> disk_store::scan_ids(const std::string& prefix, int64_t from,
                                                    int64_t most) {
  std::map<int64_t, std::string> found;
  if (most <= 0) return found;
  scan(prefix + big_endian(from), prefix + big_endian(INT64_MAX),
       [&](const std::string& key, const std::string& id) {
         uint64_t swapped = 0;
         key.copy(reinterpret_cast<char*>(&swapped), sizeof swapped, prefix.size());
         found.emplace(static_cast<int64_t>(__builtin_bswap64(swapped)), id);
         return std::ssize(found) < most;
       });
  return found;
}

totals disk_store::read_totals(const char* key) {
  const Totals t = get_as<Totals>(key).value_or(Totals());
  return {t.bytes(), t.receipts()};
}

client_state disk_store::load_client(const selection& s, int64_t& content_bytes) {
  const std::string client = client_key(s.client_id), records = 'a' + client;
  ClientIndex index;
  if (s.open || s.awaiting_reply || s.first || s.session)
    index = get_as<ClientIndex>('c' + client).value_or(index);
  client_state c{s.client_id, index.next_number(), index.next_number()};
  c.stored_deliverable = index.deliverable();
  std::set<std::string> ids = s.ids;
  const auto add = [&](char kind, int64_t from, int64_t most) {
    for (auto& [number, id] : scan_ids(kind + client, from, most)) ids.insert(std::move(id));
  };
  if (s.open || s.awaiting_reply) add('r', s.open_after + 1, index.awaiting_reply());
  if (s.open) add('q', std::max(index.deliverable_from(), s.open_after + 1), index.deliverable());
  if (s.first && index.deliverable() > 0)
    add('q', std::max(index.deliverable_from(), s.after + 1), 1);
  for (const std::string& id : ids)
    if (const auto r = get_as<Record>(records + id)) c.entries.push_back({*r, r});
  std::ranges::sort(c.entries, {}, [](const entry& e) { return e.record.number(); });
  const auto first = std::ranges::find_if(c.entries, [&](const entry& e) {
    return is_deliverable(e.record) && e.record.number() > s.after;
  });
  if (s.content && first != c.entries.end() && content_bytes < content_bytes_max) {
    first->content = get('b' + client + first->record.id()).value_or("");
    content_bytes += first->record.content_bytes();
  }
  return c;
}

absl::StatusOr<snapshot> disk_store::load(const std::vector<selection>& all, bool) {
  if (auto s = begin(); !s.ok()) return s;
  std::vector<std::string> asked;
  for (const selection& s : all)
    if (s.session) asked.push_back(s.client_id);
  const auto sessions = sessions_(asked);
  if (!sessions.ok()) return sessions.status();
  snapshot found{wall_clock_ms(), read_totals(), db_.has_room()};
  int64_t content_bytes = 0;
  auto session = sessions->begin();
  for (const selection& s : all) {
    found.clients.push_back(load_client(s, content_bytes));
    if (s.session) found.clients.back().session = *session++;
  }
  if (!error_.ok()) return error_;
  return found;
}

void disk_store::write_client(const client_state& c, rocksdb::WriteBatch& batch, totals& total) {
  const std::string client = client_key(c.client_id);
  ClientIndex index = get_as<ClientIndex>('c' + client).value_or(ClientIndex());
  if (index.deliverable() > 1 && std::ranges::any_of(c.entries, &entry::was_deliverable))
    for (const auto& [number, id] : scan_ids('q' + client, index.deliverable_from(), 1))
      index.set_deliverable_from(number);
  for (const entry& e : c.entries) {
    if (!e.changed) continue;
    const Record& r = e.record;
    const std::string name = client + r.id(), place = 'n' + client + big_endian(r.number());
    total.add(e);
    const bool moves = !e.stored || e.removed || e.stored->due_ms() != r.due_ms();
    if (e.stored) {
      if (moves) batch.Delete(due_key(client, *e.stored));
      if (is_deliverable(*e.stored) && !is_deliverable(r)) batch.Delete('b' + name);
      if (open_key(client, *e.stored) != open_key(client, r)) {
        remove_open(client, *e.stored, index, batch);
        add_open(client, r, index, batch);
      }
    } else {
      batch.Put(place, r.id());
      if (is_deliverable(r)) batch.Put('b' + name, *e.content);
      add_open(client, r, index, batch);
      index.set_records(index.records() + 1);
      index.set_next_number(std::max(index.next_number(), r.number() + 1));
    }
    if (e.removed) {
      batch.Delete('a' + name);
      batch.Delete(place);
      index.set_records(index.records() - 1);
    } else {
      batch.Put('a' + name, r.SerializeAsString());
      if (moves) batch.Put(due_key(client, r), "");
      first_due_ms_ = std::min(first_due_ms_, r.due_ms());
    }
  }
  if (index.records() > 0)
    batch.Put('c' + client, index.SerializeAsString());
  else
    batch.Delete('c' + client);
}

absl::Status disk_store::write_with_totals(rocksdb::WriteBatch& batch, const totals& total) {
  if (!error_.ok()) return error_;
  Totals t;
  t.set_bytes(total.bytes);
  t.set_receipts(total.receipts);
  batch.Put(totals_key, t.SerializeAsString());
  return db_.write(batch, /*durable=*/true);
}

absl::StatusOr<std::set<size_t>> disk_store::commit(const std::vector<client_state>& all) {
  if (auto s = begin(); !s.ok()) return s;
  rocksdb::WriteBatch batch;
  totals total = read_totals();
  for (const client_state& c : all)
    if (c.has_changes()) write_client(c, batch, total);
  if (auto s = write_with_totals(batch, total); !s.ok()) return s;
  return std::set<size_t>();
}

absl::StatusOr<due_records> disk_store::due(size_t most) {
  if (auto s = begin(); !s.ok()) return s;
  due_records found{read_totals()};
  const int64_t end_ms = wall_clock_ms() + 1;
  scan('d' + big_endian(first_due_ms_), 'd' + big_endian(end_ms),
       [&](const std::string& key, const std::string&) {
         const auto bytes = get('a' + key.substr(1 + sizeof end_ms));
         if (Record r; bytes && r.ParseFromString(*bytes))  // a damaged one must not stop the sweep
           found.records.push_back(std::move(r));
         return found.records.size() < most;
       });
  if (!error_.ok()) return error_;
  first_due_ms_ = found.records.empty() ? end_ms : found.records.front().due_ms();
  return found;
}

absl::StatusOr<std::vector<Record>> disk_store::list(const page_query& q) {
  if (auto s = begin(); !s.ok()) return s;
  std::vector<Record> page;
  if (q.open.value_or(false)) {
    int64_t content_bytes = 0;
    client_state c = load_client({.client_id = q.client_id, .open = true}, content_bytes);
    for (entry& e : c.entries)
      if (e.record.number() >= q.from && page.size() < q.most) page.push_back(std::move(e.record));
  } else {
    const std::string client = client_key(q.client_id);
    scan('n' + client + big_endian(q.from), 'n' + client + big_endian(INT64_MAX),
         [&](const std::string&, const std::string& id) {
           auto r = get_as<Record>('a' + client + id);
           if (r && (!q.open.has_value() || is_final(*r))) page.push_back(std::move(*r));
           return page.size() < q.most;
         });
  }
  if (!error_.ok()) return error_;
  return page;
}

// A position is the key of a record.
absl::StatusOr<slice> disk_store::read_slice(const slice_query& q) {
  constexpr size_t records_max = 1000, id_offset = 17;
  if (!q.after.empty() && (q.after[0] != 'a' || q.after.size() <= id_offset))
    return absl::InvalidArgumentError("not a position");
  if (auto s = begin(); !s.ok()) return s;
  slice found;
  size_t records = 0;
  int64_t bytes = 0;
  scan(q.after.empty() ? "a" : q.after + '\0', "b",
       [&](const std::string& key, const std::string& value) {
         const bool wanted =
             q.id.empty() || (key.size() == id_offset + q.id.size() && key.ends_with(q.id));
         if (wanted && value.find(q.part) != value.npos)
           if (Record r; r.ParseFromString(value)) found.records.emplace_back(key, std::move(r));
         bytes += std::ssize(value);
         if (++records == records_max || bytes >= slice::bytes_max) found.next = key;
         return found.next.empty();
       });
  if (!error_.ok()) return error_;
  return found;
}

absl::Status disk_store::for_each(const std::function<void(entry)>& take) {
  scan("a", "b", [&](const std::string& key, const std::string& value) {
    entry e{.changed = true};
    if (!e.record.ParseFromString(value)) return true;
    if (is_deliverable(e.record)) e.content = get('b' + key.substr(1)).value_or("");
    take(std::move(e));
    return true;
  });
  return error_;
}

// The totals go first and come last, so an interrupted rebuild begins again.
absl::Status disk_store::rebuild_indexes() {
  rocksdb::WriteBatch batch;
  const auto flush = [&] {
    if (error_.ok()) error_ = db_.write(batch, /*durable=*/false);
    batch.Clear();
  };
  batch.Delete(totals_key);
  batch.Delete(totals_key_0_5);
  scan("b", "u", [&](const std::string& key, const std::string&) {
    if (key[0] != 'b' || !get('a' + key.substr(1))) batch.Delete(key);
    flush();
    return true;
  });
  totals total;
  const absl::Status read = for_each([&](entry e) {
    if (e.content && e.content->empty()) {  // it is lost, so the command can only expire
      e.record.set_expires_ms(e.record.created_ms());
      e.record.set_due_ms(0);
    }
    client_state c{e.record.client_id()};
    c.entries.push_back(std::move(e));
    write_client(c, batch, total);
    flush();
  });
  return read.ok() ? write_with_totals(batch, total) : read;
}

// Reads only the open records. If it is interrupted, the next start rebuilds everything.
absl::Status disk_store::upgrade_indexes() {
  const totals total = read_totals(totals_key_0_5);
  rocksdb::WriteBatch batch;
  batch.Delete(totals_key_0_5);
  scan("c", "d", [&](const std::string& key, const std::string& value) {
    ClientIndex index;
    if (!index.ParseFromString(value) || index.open_ids().empty()) return true;
    const std::string client = key.substr(1), records = 'a' + client;
    for (const std::string& id : index.open_ids()) {
      const auto bytes = get(records + id);
      if (Record r; bytes && r.ParseFromString(*bytes)) add_open(client, r, index, batch);
    }
    index.clear_open_ids();
    batch.Put(key, index.SerializeAsString());
    error_.Update(db_.write(batch, /*durable=*/false));
    batch.Clear();
    return true;
  });
  return write_with_totals(batch, total);
}

}  // namespace

absl::StatusOr<std::unique_ptr<command_store>> open_on_disk(const std::string& path,
                                                            const proto::Store& settings,
                                                            session_lookup sessions) {
  auto store = std::make_unique<disk_store>(path, settings, std::move(sessions));
  if (auto s = store->open(); !s.ok()) return s;
  return store;
}

absl::Status read_from_disk(const std::string& path, const std::function<void(entry)>& take) {
  disk_store store(path, {}, {});
  if (auto s = store.open(); !s.ok()) return s;
  return store.for_each(take);
}

}  // namespace dunlin::command
