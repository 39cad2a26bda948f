#include "broker/modes/postgresql/commands/database_store.hpp"

#include <algorithm>
#include <cstring>
#include <future>
#include <map>

namespace dunlin::command {
namespace {

namespace pg = postgresql;

// It begins like the client's key, so ranges of keys divide sessions and commands in the same way.
pg::key command_key(const pg::key& client, const std::string& id) {
  pg::key both = pg::key_of(std::string(client.begin(), client.end()) + id);
  std::copy_n(client.begin(), 4, both.begin());
  return both;
}

// The arrays that describe commands in commit_commands() and import_commands().
class command_columns {
 public:
  void add(const pg::key& client, const entry& e) {
    const Record& r = e.record;
    const std::string bytes = r.SerializeAsString();
    owners_.push_back(client);
    ids_.push_back(command_key(client, r.id()));
    e.stored ? old_versions_.push_back(e.version) : old_versions_.push_null();
    numbers_.push_back(r.number());
    dues_.push_back(r.due_ms());
    expiries_.push_back(r.expires_ms());
    versions_.push_back(version_of(bytes));
    opens_.push_back(!is_final(r));
    e.removed ? records_.push_null() : records_.push_back(pg::bytea{bytes});
    if (is_deliverable(r))
      contents_.push_back(e.stored ? pg::bytea{""} : pg::bytea{*e.content});
    else
      contents_.push_null();
  }
  pg::parameters take() {
    return pg::parameters(owners_, ids_, old_versions_, numbers_, dues_, expiries_, versions_,
                          opens_, std::move(records_), std::move(contents_));
  }

 private:
  pg::array<pg::key> owners_, ids_;
  pg::array<int64_t> old_versions_, numbers_, dues_, expiries_, versions_;
  pg::array<bool> opens_;
  pg::array<pg::bytea> records_, contents_;
};

bool parse_record(const pg::field& f, Record& into) {
  return into.ParseFromArray(f.bytes().data(), static_cast<int>(f.bytes().size())) && into.has_id();
}

absl::Status damaged_record() {
  return absl::InternalError("a record in the table dunlin.command is damaged; delete its row");
}

pg::parameters load_parameters(const std::vector<selection>& all) {
  pg::array<pg::key> clients, ids;
  pg::array<bool> with_awaiting, with_content, with_session, with_count;
  pg::array<int64_t> opens_after, firsts_after;
  pg::array<int32_t> id_clients;
  for (const selection& s : all) {
    const pg::key client = pg::key_of(s.client_id);
    clients.push_back(client);
    s.open ? opens_after.push_back(s.open_after) : opens_after.push_null();
    with_session.push_back(s.session);
    with_awaiting.push_back(s.awaiting_reply);
    with_content.push_back(s.content);
    with_count.push_back(s.count);
    s.first ? firsts_after.push_back(s.after) : firsts_after.push_null();
    for (const std::string& id : s.ids) {
      id_clients.push_back(static_cast<int32_t>(clients.size()));
      ids.push_back(command_key(client, id));
    }
  }
  return pg::parameters(clients, opens_after, with_awaiting, firsts_after, with_content,
                        with_session, with_count, id_clients, ids,
                        command_store::content_bytes_max);
}

// The values of the column is_open that a list includes.
pg::array<bool> open_values(std::optional<bool> wanted) {
  pg::array<bool> all;
  for (const bool open : {false, true})
    if (wanted.value_or(open) == open) all.push_back(open);
  return all;
}

class database_store final : public command_store {
 public:
  explicit database_store(pg::database& db) : db_(db) {}

  bool is_shared() const override { return true; }
  absl::StatusOr<snapshot> load(const std::vector<selection>& all, bool confirmed) override;
  absl::StatusOr<std::set<size_t>> commit(const std::vector<client_state>& all) override;
  absl::StatusOr<due_records> due(size_t most) override;
  absl::StatusOr<std::vector<Record>> list(const page_query& q) override;
  absl::StatusOr<slice> read_slice(const slice_query& q) override;

 private:
  template <class T>
  absl::StatusOr<T> call(void (pg::lane::*how)(std::string_view, pg::parameters, pg::completion<T>),
                         std::string_view function, pg::parameters arguments) {
    const auto promise = std::make_shared<std::promise<absl::StatusOr<T>>>();
    auto future = promise->get_future();
    (db_.kept().*how)(function, std::move(arguments),
                      {[promise](absl::StatusOr<T> r) { promise->set_value(std::move(r)); },
                       pg::call_mode::silent});
    return future.get();
  }

  pg::database& db_;
};

absl::StatusOr<snapshot> database_store::load(const std::vector<selection>& all, bool confirmed) {
  const auto rows = call(confirmed ? &pg::lane::read : &pg::lane::read_unconfirmed, "load_commands",
                         load_parameters(all));
  if (!rows.ok()) return rows.status();
  snapshot found;
  for (const selection& s : all) found.clients.push_back({s.client_id});
  for (const pg::row r : *rows) {
    const std::string_view kind = r[0].bytes();
    if (kind == "t") {
      found.now_ms = r[2].int64();
      found.total = {r[3].int64(), r[4].int64()};
      continue;
    }
    client_state& c = found.clients[static_cast<size_t>(r[1].int32()) - 1];
    if (kind == "c") {
      c.next_number = c.stored_next_number = r[2].int64();
      c.stored_deliverable = r[4].int64();
      c.session = {.exists = !r[5].is_null(),
                   .connected = !r[3].is_null(),
                   .user = std::string(r[5].bytes()),
                   .other_node = r[3].int32() == db_.node_id() ? 0 : r[3].int32()};
    } else if (kind == "r") {
      Record record;
      if (!parse_record(r[5], record)) return damaged_record();
      c.entries.push_back({record, record, r[2].int64()});
    } else {
      for (entry& e : c.entries)
        if (e.record.number() == r[2].int64()) e.content = r[5].bytes();
    }
  }
  for (client_state& c : found.clients) {
    const auto place = [](const entry& e) {
      return std::pair(e.record.number(), std::string_view(e.record.id()));
    };
    std::ranges::sort(c.entries, {}, place);
    c.entries.erase(std::ranges::unique(c.entries, {}, place).begin(), c.entries.end());
  }
  return found;
}

absl::StatusOr<std::set<size_t>> database_store::commit(const std::vector<client_state>& all) {
  std::map<pg::key, size_t> places;
  pg::array<pg::key> clients;
  pg::array<int64_t> old_nexts, nexts, bytes, receipts;
  command_columns columns;
  for (size_t i = 0; i < all.size(); ++i) {
    const client_state& c = all[i];
    if (!c.has_changes()) continue;
    const pg::key client = pg::key_of(c.client_id);
    places[client] = i;
    totals change;
    for (const entry& e : c.entries) {
      if (!e.changed) continue;
      columns.add(client, e);
      change.add(e);
    }
    clients.push_back(client);
    old_nexts.push_back(c.stored_next_number);
    c.next_number == c.stored_next_number ? nexts.push_null() : nexts.push_back(c.next_number);
    bytes.push_back(change.bytes);
    receipts.push_back(change.receipts);
  }
  pg::parameters arguments(clients, old_nexts, nexts, bytes, receipts);
  arguments.add(columns.take());
  const auto keys = call(&pg::lane::write, "commit_commands", std::move(arguments));
  if (!keys.ok()) return keys.status();
  std::set<size_t> outdated;
  pg::key client{};
  for (size_t at = 0; at + client.size() <= keys->size(); at += client.size()) {
    std::memcpy(client.data(), keys->data() + at, client.size());
    outdated.insert(places[client]);
  }
  return outdated;
}

absl::StatusOr<due_records> database_store::due(size_t most) {
  const auto rows = call(&pg::lane::read_unconfirmed, "due_commands",
                         pg::parameters(db_.node_id(), static_cast<int32_t>(most)));
  if (!rows.ok()) return rows.status();
  due_records found{{(*rows)[0][1].int64(), (*rows)[0][2].int64()}};
  for (size_t i = 1; i < rows->size(); ++i)  // a damaged record must not stop the sweep
    if (Record r; parse_record((*rows)[i][0], r)) found.records.push_back(std::move(r));
  return found;
}

absl::StatusOr<std::vector<Record>> database_store::list(const page_query& q) {
  const auto rows = call(&pg::lane::read, "list_commands",
                         pg::parameters(pg::key_of(q.client_id), open_values(q.open), q.from,
                                        static_cast<int32_t>(q.most)));
  if (!rows.ok()) return rows.status();
  std::vector<Record> page;
  for (const pg::row r : *rows)
    if (!parse_record(r[0], page.emplace_back())) return damaged_record();
  return page;
}

// A position is the client's key and the command's number, big-endian.
absl::StatusOr<slice> database_store::read_slice(const slice_query& q) {
  pg::key client{};
  uint64_t number = 0;
  if (!q.after.empty()) {
    if (q.after.size() != client.size() + sizeof number)
      return absl::InvalidArgumentError("not a position");
    std::memcpy(client.data(), q.after.data(), client.size());
    std::memcpy(&number, q.after.data() + client.size(), sizeof number);
  }
  const auto rows =
      call(&pg::lane::read, "command_slice",
           pg::parameters(client, static_cast<int64_t>(__builtin_bswap64(number)), pg::bytea{q.id},
                          open_values(q.open), pg::bytea{q.part}, slice::bytes_max));
  if (!rows.ok()) return rows.status();
  slice found;
  for (const pg::row r : *rows) {
    if (r[1].is_null())
      found.next = r[0].bytes();
    else if (Record record; parse_record(r[1], record))
      found.records.emplace_back(r[0].bytes(), std::move(record));
  }
  return found;
}

}  // namespace

std::unique_ptr<command_store> open_in_database(pg::database& db) {
  return std::make_unique<database_store>(db);
}

pg::parameters import_parameters(const std::vector<entry>& all) {
  pg::array<pg::key> marks;
  pg::array<int64_t> sizes;
  pg::array<bool> owed;
  command_columns columns;
  for (const entry& e : all) {
    const Record& r = e.record;
    // As the other marks, it begins with two zero bytes, which no client ID does.
    marks.push_back(pg::key_of(std::string{'\0', '\0', 'c'} + std::to_string(r.number()) + '/' +
                               r.client_id()));
    sizes.push_back(stored_bytes(r));
    owed.push_back(r.owes_receipt());
    columns.add(pg::key_of(r.client_id()), e);
  }
  pg::parameters arguments(marks, sizes, owed);
  arguments.add(columns.take());
  return arguments;
}

}  // namespace dunlin::command
