#include "rules/spool.hpp"

#include <rocksdb/convenience.h>

#include <algorithm>
#include <future>
#include <map>
#include <mutex>
#include <type_traits>
#include <utility>
#include <variant>

#include "base/bytes.hpp"
#include "rules/dead_letters.hpp"
#include "rules/spool_format.hpp"
#include "rules/spool_ops.hpp"
#include "storage/batch_interval.hpp"
#include "storage/database.hpp"
#include "storage/group_commit.hpp"

namespace dunlin::rules {
namespace {

using clock = std::chrono::steady_clock;

constexpr size_t group_bytes_max = 16 << 20;  // of one write
constexpr uint64_t reclaim_entries = 4096;    // removed entries between two looks for dead files
constexpr const char* unknown_form = "unknown entry format: did a newer version write it?";

using writer_thread = storage::group_commit<write_op>;
// Reads do not wait for the writer's fsync.
using reader_thread = storage::group_commit<std::function<void()>>;

class disk_spool final : public spool {
 public:
  struct impl;
  explicit disk_spool(std::shared_ptr<impl> i);

  absl::StatusOr<std::vector<std::string>> rules() const override;
  absl::StatusOr<spool_state> attach(const std::string& rule) override;
  void detach(const std::string& rule) override;
  void append(const std::string& rule, spool_entry entry, bool durable, done answer) override;
  void remove(const std::string& rule, uint64_t before, uint64_t next_message) override;
  void read(const std::string& rule, uint64_t from, uint64_t to, size_t bytes_max,
            std::function<void(entries)> answer) override;
  void add_dead_letters(const std::string& rule, std::vector<dead_letter> letters, done answer,
                        dead_letter_limit limit) override;
  void remove_dead_letters(const std::string& rule, uint64_t n, const dead_letter_count& counted,
                           done answer) override;
  dead_letter_count count_dead_letters(const std::string& rule) const override;
  std::map<std::string, dead_letter_count> count_all_dead_letters() const override;
  absl::StatusOr<std::vector<dead_letter>> list_dead_letters(const std::string& rule, size_t max,
                                                             uint64_t from) const override;
  absl::StatusOr<commit_marks> load_marks(const std::string& consumer) const override;
  void save_marks(const std::string& consumer, commit_marks changed) override;

 private:
  struct threads;
  std::shared_ptr<impl> impl_;
  std::unique_ptr<threads> threads_;
};

}  // namespace

struct disk_spool::impl {
  explicit impl(spool_options o)
      : options(std::move(o)),
        db({.path = options.path,
            .name = "spool",
            .families = {{"default", 64 << 20}, {"dead", 8 << 20}, {"meta", 1 << 20}},
            .sync = options.sync,
            .env = options.env,
            .accepted = storage::accepted_loss::log_records}) {}

  spool_options options;
  storage::database db;
  mutable std::mutex mutex;  // guards logs' nodes and each log's `dead`
  std::map<std::string, rule_log, std::less<>> logs;

  rule_log* log_of(const std::string& rule) {
    std::lock_guard lock(mutex);
    auto at = logs.find(rule);
    return at == logs.end() ? nullptr : &at->second;
  }

  absl::StatusOr<std::vector<std::string>> rules() const;
  absl::StatusOr<spool_state> attach(const std::string& rule);
  void detach(const std::string& rule);
  absl::Status load_source(rule_log& log, spool_state& state);
  absl::Status load_backlog(rule_log& log, spool_state& state);
  clock::time_point write(std::vector<write_op>& ops);
  void write_group(std::vector<write_op>& ops, size_t from, size_t to, rocksdb::WriteBatch& batch,
                   bool durable);
  bool usable();
  bool answer_read(write_op& op);
  template <class Read>
  std::invoke_result_t<Read> read_and_repair(Read read);
  void refuse(std::vector<write_op>& ops);
  void put(append_op& op, rocksdb::WriteBatch& batch);
  void erase(remove_op& op, rocksdb::WriteBatch& batch);
  void reclaim(rule_log& log);
  entries read(const std::string& rule, uint64_t from, uint64_t to, size_t bytes_max) const;
};

// The threads hold what they work on, since the last reference to a spool may go in one of their
// callbacks.
struct disk_spool::threads {
  std::shared_ptr<writer_thread> writer;  // the reader's jobs use it
  reader_thread reader;
};

disk_spool::disk_spool(std::shared_ptr<impl> i) : impl_(std::move(i)) {
  threads_.reset(new threads{
      std::make_shared<writer_thread>(
          "spool-writer", [i = impl_](std::vector<write_op>& ops) { return i->write(ops); }),
      reader_thread{"spool-reader", [](std::vector<std::function<void()>>& jobs) {
                      for (auto& job : jobs) job();
                      return reader_thread::no_wake;
                    }}});
}

absl::StatusOr<std::shared_ptr<spool>> spool::open(spool_options options) {
  auto i = std::make_shared<disk_spool::impl>(std::move(options));
  if (auto s = i->db.open(); !s.ok()) return s;
  return std::make_shared<disk_spool>(std::move(i));
}

absl::StatusOr<std::vector<std::string>> disk_spool::rules() const {
  std::promise<absl::StatusOr<std::vector<std::string>>> answer;
  threads_->writer->push(rules_op{&answer});
  return answer.get_future().get();
}

absl::StatusOr<std::vector<std::string>> disk_spool::impl::rules() const {
  std::vector<std::string> found;
  std::unique_ptr<rocksdb::Iterator> at{db->NewIterator({}, db.family(meta_family))};
  for (at->Seek(source_prefix); at->Valid() && at->key().starts_with(source_prefix); at->Next())
    found.push_back(at->key().ToString().substr(std::string_view(source_prefix).size()));
  if (!at->status().ok()) return db.error("cannot be read", at->status());
  return found;
}

absl::StatusOr<spool_state> disk_spool::attach(const std::string& rule) {
  std::promise<absl::StatusOr<spool_state>> answer;
  threads_->writer->push(attach_op{rule, &answer});
  return answer.get_future().get();
}

absl::StatusOr<spool_state> disk_spool::impl::attach(const std::string& rule) {
  rule_log log;
  log.rule = rule;
  log.dead = std::make_unique<dead_letters>(db, rule);
  spool_state state;
  state.batch_interval_ms = storage::batch_interval_ms(options.sync);
  if (auto s = load_source(log, state); !s.ok()) return s;
  if (auto s = load_backlog(log, state); !s.ok()) return s;
  if (auto s = log.dead->load(); !s.ok()) return s;
  log.unwritten_meta = renew_source(rule, state);
  std::lock_guard lock(mutex);
  logs.insert_or_assign(rule, std::move(log));
  return state;
}

// An empty write comes first, because the rule's last removal may still be queued.
void disk_spool::detach(const std::string& rule) {
  const auto written = std::make_shared<std::promise<void>>();
  add_dead_letters(rule, {}, [written](const absl::Status&) { written->set_value(); }, {});
  written->get_future().wait();
  threads_->writer->push(detach_op{rule});
}

void disk_spool::impl::detach(const std::string& rule) {
  rule_log& log = *log_of(rule);
  spool_state left;
  if (!usable() || !load_backlog(log, left).ok()) return;
  if (left.messages > 0 || log.dead->count().messages > 0) return;
  rocksdb::WriteBatch batch;
  batch.Delete(db.family(meta_family), source_prefix + rule);
  batch.Delete(db.family(meta_family), "former/" + rule);
  // reclaim() can uncover removed entries, which this mark keeps hidden.
  if (log.low < reclaim_entries) batch.Delete(db.family(meta_family), "low/" + rule);
  db.write(batch, false).IgnoreError();  // the keys do no harm
  const std::lock_guard lock(mutex);
  logs.erase(rule);
}

absl::Status disk_spool::impl::load_source(rule_log& log, spool_state& state) {
  std::string value;
  auto s = db->Get({}, db.family(meta_family), "low/" + log.rule, &value);
  if (s.ok() && value.size() == 16) {
    byte_reader in{value};
    log.low = in.number<uint64_t>();
    state.next_message = in.number<uint64_t>();
  }
  log.reclaimed = log.low;
  if (!s.ok() && !s.IsNotFound()) return db.error("cannot be read", s);
  if (db->Get({}, db.family(meta_family), "former/" + log.rule, &value).ok())
    state.former = decode_sources(value);
  s = db->Get({}, db.family(meta_family), source_prefix + log.rule, &state.source);
  if (s.IsNotFound()) {
    state.source = new_source();
    rocksdb::WriteBatch batch;
    batch.Put(db.family(meta_family), source_prefix + log.rule, state.source);
    return db.write(batch, true);
  }
  return s.ok() ? absl::OkStatus() : db.error("cannot be read", s);
}

absl::Status disk_spool::impl::load_backlog(rule_log& log, spool_state& state) {
  state.first_sequence = state.next_sequence = log.low;
  auto first_key = spool_key(log.rule, log.low), last_key = spool_key(log.rule, UINT64_MAX);
  rocksdb::Slice lower{first_key};
  rocksdb::ReadOptions options;
  options.iterate_lower_bound = &lower;  // never back into what is removed
  std::unique_ptr<rocksdb::Iterator> at{db->NewIterator(options, db.family(entries_family))};
  decoded_entry first, last;
  at->Seek(first_key);
  if (at->Valid() && is_key_of(log.rule, at->key())) {
    bool whole = decode_entry(at->key(), at->value(), first);
    at->SeekForPrev(last_key);
    whole = whole && at->Valid() && decode_entry(at->key(), at->value(), last);
    if (!whole && at->status().ok()) {
      return db.error("the backlog cannot be read", rocksdb::Status::NotSupported(unknown_form));
    }
    state.first_sequence = first.entry.sequence;
    state.next_sequence = last.entry.sequence + 1;
    state.next_message = last.entry.first_message + last.entry.count;
    state.messages = state.next_message - first.entry.first_message;
    log.bytes_total = last.bytes_before + last.records.size();
    log.next = state.next_sequence;
    log.empty_at = first.bytes_before;
    state.bytes = log.bytes_total - first.bytes_before;
    state.oldest_ms = first.entry.stored_ms;
  }
  return at->status().ok() ? absl::OkStatus()
                           : db.error("the backlog cannot be read", at->status());
}

// --- writing ---

void disk_spool::append(const std::string& rule, spool_entry entry, bool durable, done answer) {
  threads_->writer->push(
      append_op{impl_->log_of(rule), std::move(entry), durable, std::move(answer)});
}

void disk_spool::remove(const std::string& rule, uint64_t before, uint64_t next_message) {
  threads_->writer->push_lazy(remove_op{impl_->log_of(rule), before, next_message});
}

void disk_spool::add_dead_letters(const std::string& rule, std::vector<dead_letter> letters,
                                  done answer, dead_letter_limit limit) {
  threads_->writer->push(dead_op{rule, std::move(letters), std::move(answer), 0, 0, limit});
}

void disk_spool::remove_dead_letters(const std::string& rule, uint64_t n,
                                     const dead_letter_count& counted, done answer) {
  threads_->writer->push(dead_op{rule, {}, std::move(answer), n, counted.first});
}

// Reads, and repairs the files if they are damaged.
template <class Read>
std::invoke_result_t<Read> disk_spool::impl::read_and_repair(Read read) {
  if (!usable()) return db.fault();
  auto found = read();
  db.check(found.status());
  if (db.fault().ok()) return found;
  if (!usable()) return db.fault();
  return read();
}

bool disk_spool::impl::answer_read(write_op& op) {
  if (auto* l = std::get_if<rules_op>(&op)) {
    l->answer->set_value(read_and_repair([&] { return rules(); }));
  } else if (auto* a = std::get_if<attach_op>(&op)) {
    a->answer->set_value(read_and_repair([&] { return attach(a->rule); }));
  } else if (auto* d = std::get_if<detach_op>(&op)) {
    detach(d->rule);
  } else if (auto* r = std::get_if<read_op>(&op)) {
    r->answer(read_and_repair([&] { return read(r->rule, r->from, r->to, r->bytes_max); }));
  } else {
    return false;
  }
  return true;
}

clock::time_point disk_spool::impl::write(std::vector<write_op>& ops) {
  // Reads come first, so that no repair happens between two writes of one group.
  std::erase_if(ops, [this](write_op& op) { return answer_read(op); });
  if (!usable()) {
    refuse(ops);
    return writer_thread::no_wake;
  }
  if (!db.has_room())
    std::erase_if(ops, [](write_op& op) {
      auto* a = std::get_if<append_op>(&op);
      if (a)
        a->answer(absl::ResourceExhaustedError(
            "spool: less than store.reserve_bytes is free on the disk"));
      return a != nullptr;
    });
  rocksdb::WriteBatch batch;
  bool durable = false;
  size_t from = 0;
  for (size_t i = 0; i < ops.size(); ++i) {
    if (auto* a = std::get_if<append_op>(&ops[i])) {
      put(*a, batch);
      durable |= a->durable;
    } else if (auto* r = std::get_if<remove_op>(&ops[i])) {
      erase(*r, batch);
    } else if (auto* d = std::get_if<dead_op>(&ops[i])) {
      std::lock_guard lock(mutex);
      if (const auto log = logs.find(d->rule); log != logs.end()) {
        log->second.dead->remove(d->remove, d->first, batch);
        log->second.dead->add(d->letters, batch);
        log->second.dead->trim(d->limit, batch);
      }
      durable = true;
    } else if (auto* m = std::get_if<meta_op>(&ops[i])) {
      if (std::string old;
          !m->once || db->Get({}, db.family(meta_family), m->key, &old).IsNotFound()) {
        batch.Put(db.family(meta_family), m->key, m->value);
        durable |= m->once;
      }
    }
    if (i + 1 == ops.size() || batch.GetDataSize() >= group_bytes_max) {
      write_group(ops, from, i + 1, batch, durable);
      batch.Clear();
      durable = false;
      from = i + 1;
      if (!db.fault().ok()) {
        ops.erase(ops.begin(), ops.begin() + static_cast<std::ptrdiff_t>(from));
        refuse(ops);
        break;
      }
    }
  }
  return db.sync_when_due();
}

void disk_spool::impl::write_group(std::vector<write_op>& ops, size_t from, size_t to,
                                   rocksdb::WriteBatch& batch, bool durable) {
  auto result = db.write(batch, durable);
  for (size_t i = from; i < to; ++i) {
    if (auto* a = std::get_if<append_op>(&ops[i])) {
      if (result.ok()) a->log->unwritten_meta.clear();
      a->answer(result);
    }
    if (auto* d = std::get_if<dead_op>(&ops[i])) d->answer(result);
    if (auto* r = std::get_if<remove_op>(&ops[i])) {
      if (!result.ok()) r->log->low = std::min(r->log->low, r->from);
      if (result.ok()) reclaim(*r->log);
    }
  }
}

bool disk_spool::impl::usable() {
  auto reload = [this] {
    std::lock_guard lock(mutex);
    for (auto& [rule, log] : logs) {
      if (auto s = log.dead->load(); !s.ok()) return s;
    }
    return absl::OkStatus();
  };
  return db.recover(reload).ok();
}

void disk_spool::impl::refuse(std::vector<write_op>& ops) {
  for (auto& op : ops) {
    // A removal has no answer, and the next one includes it.
    if (auto* a = std::get_if<append_op>(&op)) a->answer(db.fault());
    if (auto* d = std::get_if<dead_op>(&op)) d->answer(db.fault());
  }
}

void disk_spool::impl::put(append_op& op, rocksdb::WriteBatch& batch) {
  for (const auto& [name, value] : op.log->unwritten_meta)
    batch.Put(db.family(meta_family), name, value);
  auto key = spool_key(op.log->rule, op.entry.sequence);
  auto head = encode_entry_head(op.entry, op.log->bytes_total);
  rocksdb::Slice key_part{key};
  rocksdb::Slice value_parts[] = {head, *op.entry.records};
  batch.Put(db.family(entries_family), rocksdb::SliceParts(&key_part, 1),
            rocksdb::SliceParts(value_parts, 2));
  op.log->bytes_total += op.entry.records->size();
  op.log->next = op.entry.sequence + 1;
}

void disk_spool::impl::erase(remove_op& op, rocksdb::WriteBatch& batch) {
  auto& log = *op.log;
  op.from = log.low;
  if (op.before <= log.low) return;
  for (auto n = log.low; n < op.before; ++n)
    batch.Delete(db.family(entries_family), spool_key(log.rule, n));
  log.low = op.before;
  std::string mark;
  put_number(mark, log.low);
  put_number(mark, op.next_message);
  batch.Put(db.family(meta_family), "low/" + log.rule, mark);
}

// Whole files of removed entries go at once, without a compaction. The rest of a backlog goes when
// its deletions are in a table.
void disk_spool::impl::reclaim(rule_log& log) {
  constexpr uint64_t backlog_bytes_min = 16 << 20;
  constexpr std::chrono::seconds flush_interval{10};  // steady traffic drains it all the time
  if (log.low >= log.next && clock::now() >= log.flush_at &&
      log.bytes_total >= std::exchange(log.empty_at, log.bytes_total) + backlog_bytes_min) {
    log.flush_at = clock::now() + flush_interval;
    db.begin_flush();
  }
  if (log.low - log.reclaimed < reclaim_entries) return;
  auto first = spool_key(log.rule, log.reclaimed), last = spool_key(log.rule, log.low);
  rocksdb::Slice begin{first}, end{last};
  rocksdb::RangePtr range{&begin, &end};
  rocksdb::DeleteFilesInRanges(db.operator->(), db.family(entries_family), &range, 1, false);
  log.reclaimed = log.low;
}

// --- reading ---

void disk_spool::read(const std::string& rule, uint64_t from, uint64_t to, size_t bytes_max,
                      std::function<void(entries)> answer) {
  threads_->reader.push([i = impl_, writer = threads_->writer, rule, from, to, bytes_max,
                         answer = std::move(answer)] {
    auto found = i->read(rule, from, to, bytes_max);
    if (absl::IsDataLoss(found.status())) {
      writer->push(read_op{rule, from, to, bytes_max, answer});
    } else {
      answer(std::move(found));
    }
  });
}

spool::entries disk_spool::impl::read(const std::string& rule, uint64_t from, uint64_t to,
                                      size_t bytes_max) const {
  auto open = db.lock_for_reading();
  if (!open.ok()) return open.status();
  std::vector<spool_entry> found;
  rocksdb::ReadOptions how;
  how.fill_cache = false;
  auto end_key = spool_key(rule, to);
  rocksdb::Slice upper{end_key};
  how.iterate_upper_bound = &upper;
  std::unique_ptr<rocksdb::Iterator> at{db->NewIterator(how, db.family(entries_family))};
  size_t bytes = 0;
  for (at->Seek(spool_key(rule, from)); at->Valid() && bytes < bytes_max; at->Next()) {
    decoded_entry e;
    if (!decode_entry(at->key(), at->value(), e)) {
      return db.error(
          "entry " + std::to_string(key_number(at->key().ToStringView())) + " cannot be read",
          rocksdb::Status::NotSupported(unknown_form));
    }
    e.entry.records = std::make_shared<const std::string>(e.records);
    bytes += e.records.size();
    found.push_back(std::move(e.entry));
  }
  if (!at->status().ok()) return db.error("cannot be read", at->status());
  return found;
}

dead_letter_count disk_spool::count_dead_letters(const std::string& rule) const {
  std::lock_guard lock(impl_->mutex);
  auto at = impl_->logs.find(rule);
  return at == impl_->logs.end() ? dead_letter_count{} : at->second.dead->count();
}

std::map<std::string, dead_letter_count> disk_spool::count_all_dead_letters() const {
  std::map<std::string, dead_letter_count> all;
  std::lock_guard lock(impl_->mutex);
  for (const auto& [rule, log] : impl_->logs) all.emplace(rule, log.dead->count());
  return all;
}

absl::StatusOr<std::vector<dead_letter>> disk_spool::list_dead_letters(const std::string& rule,
                                                                       size_t max,
                                                                       uint64_t from) const {
  auto open = impl_->db.lock_for_reading();
  if (!open.ok()) return open.status();
  std::lock_guard lock(impl_->mutex);
  auto at = impl_->logs.find(rule);
  if (at == impl_->logs.end()) return std::vector<dead_letter>{};
  return at->second.dead->list(max, from);
}

absl::StatusOr<commit_marks> disk_spool::load_marks(const std::string& consumer) const {
  const storage::database& db = impl_->db;
  auto open = db.lock_for_reading();
  if (!open.ok()) return open.status();
  const std::unique_ptr<rocksdb::Iterator> at{db->NewIterator({}, db.family(meta_family))};
  commit_marks all = read_marks(*at, "mark/" + consumer + '\0');
  if (!at->status().ok()) return db.error("cannot be read", at->status());
  return all;
}

void disk_spool::save_marks(const std::string& consumer, commit_marks changed) {
  const std::string prefix = "mark/" + consumer + '\0';
  for (const auto& [partition, mark] : changed)
    threads_->writer->push(
        meta_op{prefix + partition, encode_mark(mark), partition == creation_mark});
}

}  // namespace dunlin::rules
