#include "broker/modes/disk/store/disk_store.hpp"

#include <sched.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <deque>
#include <filesystem>
#include <future>
#include <iterator>
#include <optional>
#include <system_error>
#include <utility>

#include "base/completion_guard.hpp"
#include "base/kept_bytes.hpp"
#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/guard/ban_writer.hpp"
#include "broker/guard/memory.hpp"
#include "broker/modes/disk/store/database_files.hpp"
#include "broker/modes/disk/store/ledger.hpp"
#include "broker/modes/disk/store/restore_mark.hpp"
#include "broker/routing/store/kept_records.hpp"
#include "storage/batch_interval.hpp"
#include "storage/data_format.hpp"
#include "storage/group_commit.hpp"
#include "storage/repair.hpp"
#include "storage/volume.hpp"

namespace dunlin::store {
namespace {

using clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds retry_interval{500};
constexpr std::chrono::seconds room_interval{1};
constexpr std::chrono::milliseconds rewrite_interval{100};  // while no requests come
constexpr int64_t alive_interval_ms = 60'000;
// One write has about so many bytes: what comes meanwhile waits for it.
constexpr size_t batch_bytes_max = 16 << 20;

int64_t broker_ms() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(clock::now().time_since_epoch())
      .count();
}

// The thread does not take a core from the reactor that wakes it. Where cores are few, its groups
// are larger then, and more messages are acknowledged before they have to be written.
void let_others_finish() {
  static thread_local const int once = [] {
    const sched_param none{};
    return ::sched_setscheduler(0, SCHED_BATCH, &none);
  }();
  (void)once;
}

class disk_store final : public node_store {
 public:
  explicit disk_store(disk_options o)
      : path_(o.path),
        limits_(o.sync),
        is_single_node_(o.is_single_node),
        inflight_max_(o.inflight_max),
        wall_ms_(o.wall_ms ? std::move(o.wall_ms) : wall_clock_ms),
        db_(files_at(std::move(o.path), std::move(o.sync), o.env)) {
    keeps_exchanges_ =
        o.is_single_node && limits_.sync() == proto::Store::ALWAYS && limits_.qos2_exchanges();
  }

  absl::Status open(bool was_repaired);
  absl::Status repair(const absl::Status& damage) {
    db_.check(damage);
    return db_.recover();
  }
  std::vector<stored_session> load() override { return std::exchange(loaded_, {}); }
  kept_messages& kept() override { return ledger_->kept(); }
  uint64_t new_queue() override { return ledger_->new_queue(); }
  int64_t clock_ms() const override { return ledger_->clock_ms(); }
  int64_t arrival_ms(uint64_t number) const override {
    return ledger_->arrival_ms(db_.fault().ok() || core::is_in_log(number) ? number : 0);
  }
  uint64_t next_number() const override { return ledger_->segments().next_number(); }
  void write(request r, answer done) override {
    const bool is_lazy = r.add.empty() && r.changes.empty() && !r.pages && !done;
    count_.requests.fetch_add(1, std::memory_order_relaxed);
    const bool has_only_messages =
        r.changes.empty() && r.steps.empty() && !r.pages && r.sync == sync_need::by_content;
    item i{std::move(r), std::move(done)};
    if (has_only_messages && i.what.may_wait && !i.what.add.empty() && i.done) {
      i.arrived = clock::now();
      i.needs_commit = false;
    } else if (has_only_messages && is_lazy && !i.what.finished.empty()) {
      i.needs_commit = false;
    }
    for (const change& c : i.what.changes) i.change_bytes += c.key.size() + c.value.size();
    kept_bytes::add(i.change_bytes);
    if (is_lazy)
      writer_->push_lazy(std::move(i));
    else if (i.what.may_wait)
      writer_->push_paced(std::move(i));
    else
      writer_->push(std::move(i));
  }
  void read(std::vector<uint64_t> numbers, found f) override {
    reader_->push({std::move(numbers), std::move(f)});
  }

 private:
  struct item {
    request what = {};
    answer done = {};
    absl::Status damage = {};  // that the reader has found
    // Records are copies, which pile up behind a slow disk. So they count toward the memory limit.
    size_t change_bytes = 0;
    bool needs_commit = true;        // false: it has only paced messages, or only finished ones
    clock::time_point arrived = {};  // of paced messages
  };
  // The answer to a request that the ledger has taken since the last commit.
  struct uncommitted {
    answer done;
    uint64_t end = 0;  // its messages have lower numbers
    clock::time_point arrived;
  };
  struct question {
    std::vector<uint64_t> numbers;
    found f;
  };

  absl::Status load(family f);
  absl::Status start_ledger(bool was_repaired);
  bool recover();
  clock::time_point answer_all(std::vector<question>& asked);
  clock::time_point handle(std::vector<item>& items);
  bool remove_new(request& r);
  void look_at_room();
  std::string data_dir() const { return std::filesystem::path(path_).parent_path(); }
  void mark_format();
  void unmark_format();
  void free_space();
  std::chrono::milliseconds batch_interval() const {
    return std::chrono::milliseconds(storage::batch_interval_ms(limits_));
  }
  bool postpone_commit();
  bool commit();
  bool write_batch();
  void refuse(std::vector<item>& items);

  const std::string path_;
  const proto::Store limits_;
  const bool is_single_node_;
  const uint32_t inflight_max_;
  const std::function<int64_t()> wall_ms_;
  storage::database db_;
  rocksdb::Status last_read_;     // of the ledger
  std::optional<ledger> ledger_;  // from open() on
  std::vector<stored_session> loaded_;
  int64_t alive_ms_ = 0;       // wall clock: when the store has noted the time
  clock::time_point room_at_;  // when it looks at the disk again
  bool has_room_ = true;
  bool has_paged_format_ = false;  // the file `format` says so
  uint64_t freed_bytes_ = 0;       // by pages, since the last flush
  uint64_t peak_bytes_ = 0;        // of pages and the log, likewise
  // Steady traffic frees bytes of the log all the time, but does not shrink it by so much.
  uint64_t shrunk_bytes_min_ = 0;
  clock::time_point flush_at_;
  bool has_repair_note_ = false;  // it stays until the effect of the repair is on the disk
  std::vector<uncommitted> uncommitted_;
  clock::time_point postponed_until_;  // at most
  // What is being written. After a fault it is written again before anything else, because it may
  // be on the disk already.
  ledger::batch batch_;
  std::vector<answer> waiting_;  // for it
  completion_guard after_last_write_;
  std::unique_ptr<storage::group_commit<item>> writer_;
  std::deque<question> asked_;                               // the reader's
  std::unique_ptr<storage::group_commit<question>> reader_;  // ends first
};

// -- reading ------------------------------------------------------------------

absl::Status disk_store::load(family f) {
  const auto s = for_each_record(db_, f, [this](const change& c) { return ledger_->load(c); });
  return s.ok() ? absl::OkStatus() : db_.error("cannot be read", s);
}

// The effects of a repair or a restore are written at once, and only then is its mark removed.
absl::Status disk_store::start_ledger(bool was_repaired) {
  const bool was_restored = has_restore_mark(path_);
  ledger_->verify_expiries(broker_ms());
  loaded_ = ledger_->start(
      {keeps_exchanges_, was_repaired, was_restored, !is_single_node_, inflight_max_});
  if (!last_read_.ok()) return db_.error("cannot be read", last_read_);
  has_repair_note_ = was_repaired;
  const bool is_written = (was_repaired || was_restored) && commit() && db_->SyncWAL().ok();
  if (!was_restored) return absl::OkStatus();
  log::info("store_restored", {{"sessions", loaded_.size()}});
  return is_written ? remove_restore_mark(path_) : absl::OkStatus();
}

absl::Status disk_store::open(bool was_repaired) {
  if (auto s = db_.open(); !s.ok()) return s;
  std::string alive;
  const auto read = db_->Get({}, ledger::alive_key, &alive);
  if (!read.ok() && !read.IsNotFound()) return db_.error("cannot be read", read);
  const int64_t offset_ms = ledger::time_at_start(alive, wall_ms_()) - broker_ms();
  ledger_.emplace(offset_ms, reader_of(db_, offset_ms, last_read_),
                  storage::share_of_volume(path_, 32, segments::waste_bytes_max));
  shrunk_bytes_min_ = storage::share_of_volume(path_, 256, 16 << 20);
  if (auto s = load(family::meta); !s.ok()) return s;
  auto queues = std::async(std::launch::async, [this] { return load(family::segments); });
  for (const family f : {family::sessions, kept_family, messages_family})
    if (auto s = load(f); !s.ok()) return s;
  if (auto s = queues.get(); !s.ok()) return s;
  if (auto s = start_ledger(was_repaired || db_.was_repaired()); !s.ok()) return s;
  has_paged_format_ = storage::has_paged_format(data_dir());
  mark_format();
  after_last_write_ = completion_guard([this] {
    if (!uncommitted_.empty()) commit();
    unmark_format();
  });
  ledger_->publish(count_);
  look_at_room();
  count_.refuses = !has_room_;
  const auto write_all = [this](std::vector<item>& items) {
    let_others_finish();
    const auto requests = std::ranges::count_if(items, [](const item& i) { return i.damage.ok(); });
    // A second without work. The allocator keeps the buffers of a burst in this thread's heap,
    // where they would count as overload for as long as the node is idle.
    if (items.empty() && uncommitted_.empty() && !ledger_->has_work()) guard::give_memory_back();
    size_t change_bytes = 0;
    for (const item& i : items) change_bytes += i.change_bytes;
    const clock::time_point wake = handle(items);
    kept_bytes::remove(change_bytes);
    count_.requests -= static_cast<uint64_t>(requests);
    count_.refuses = !has_room_ || !db_.fault().ok();
    return wake;
  };
  writer_ =
      std::make_unique<storage::group_commit<item>>(write_all, storage::batch_interval_ms(limits_));
  // The writer then looks at the disk every second, and resumes its work.
  if (!has_room_ || ledger_->has_work()) write({}, {});
  reader_ = std::make_unique<storage::group_commit<question>>(
      [this](std::vector<question>& asked) { return answer_all(asked); });
  return absl::OkStatus();
}

// While the disk fails, or is repaired, the questions wait.
clock::time_point disk_store::answer_all(std::vector<question>& asked) {
  std::move(asked.begin(), asked.end(), std::back_inserter(asked_));
  for (; !asked_.empty(); asked_.pop_front()) {
    const auto open = db_.lock_for_reading();
    if (!open.ok()) return clock::now() + retry_interval;
    found_messages all = find_messages(db_, asked_.front().numbers, clock_ms());
    if (!all.status.ok()) {
      writer_->push({.damage = db_.error("cannot be read", all.status)});
      return clock::now() + retry_interval;
    }
    asked_.front().f(std::move(all.messages));
  }
  return storage::group_commit<question>::no_wake;
}

// -- writing ------------------------------------------------------------------

// Takes out what would need more room. Returns whether there was any.
bool disk_store::remove_new(request& r) {
  // An orphan replaces the record of its will, which the same request removes.
  const auto is_new = [](const change& c) {
    return c.in == kept_family && !c.removes && !is_orphan(c);
  };
  const size_t refused = r.refuse();
  count_.refused += refused;
  return refused + std::erase_if(r.changes, is_new) > 0;
}

// Deletes need some room, too, and so does the next start.
void disk_store::look_at_room() {
  const bool has_room = db_.has_room();
  if (clock::now() < room_at_ && has_room == has_room_ && !ledger_->pages().has_unwritten()) return;
  room_at_ = clock::now() + room_interval;
  std::error_code fault;
  const auto disk = std::filesystem::space(path_, fault);
  if (fault) return;
  const uint64_t reserve = std::min<uint64_t>(limits_.reserve_bytes(), disk.capacity / 10);
  const uint64_t most = limits_.bytes_max() ? limits_.bytes_max() : disk.capacity / 2;
  ledger_->set_disk_bytes_max(most);
  // Pages are copies, and RocksDB frees the originals late, by copying again. So they leave a
  // second reserve, and take only a part of the rest at once.
  const uint64_t spare = disk.available - std::min<uint64_t>(disk.available, 2 * reserve);
  ledger_->set_room_for_pages(spare / 8);
  bytes_max_ = most;
  const uint64_t usable = count_.waiting_bytes + disk.available;
  space_max_ = std::clamp<uint64_t>(usable - std::min(usable, reserve), 1, most);
  if (has_room_ && !has_room)
    log::error("store_full", {{"free_bytes", disk.available},
                              {"reserve_bytes", reserve},
                              {"hint",
                               "the node rejects messages that it would have to store. Free some "
                               "space on this disk, or see store.reserve_bytes"}});
  has_room_ = has_room;
}

bool disk_store::recover() {
  const auto repairs = [this] { return db_.losses().size() + (db_.was_repaired() ? 1 : 0); };
  const size_t before = repairs();
  const bool works = db_.recover().ok();
  if (repairs() != before || storage::has_repair_note(path_)) {
    ledger_->note_repair();
    has_repair_note_ = true;
  }
  return works;
}

clock::time_point disk_store::handle(std::vector<item>& items) {
  for (const item& i : items) db_.check(i.damage);
  peak_bytes_ = std::max<uint64_t>(peak_bytes_, count_.disk_bytes);
  if (!db_.fault().ok()) {
    if (!recover() || !write_batch()) {
      refuse(items);
      return clock::now() + retry_interval;
    }
    if (items.empty()) items.emplace_back();  // writes what the ledger has taken meanwhile
  }
  // By the wall clock, so that a jump of it is noted at once.
  if (std::abs(wall_ms_() - alive_ms_) >= alive_interval_ms) {
    alive_ms_ = wall_ms_();
    ledger_->note_time(alive_ms_, broker_ms());
    if (items.empty()) items.emplace_back();
  }
  if (items.empty() &&
      (!uncommitted_.empty() || ledger_->segments().is_rewriting() || ledger_->has_work()))
    items.emplace_back();
  if (!items.empty()) ledger_->note_arrival(wall_ms_());
  const bool needs_commit = ledger_->has_work() || std::ranges::any_of(items, &item::needs_commit);
  size_t bytes = 0;
  for (size_t i = 0; i < items.size(); ++i) {
    if (!has_room_ && remove_new(items[i].what) && items[i].done)
      std::exchange(items[i].done, nullptr)(false);
    for (const entry& e : items[i].what.add) bytes += e.what.msg->footprint();
    bytes += items[i].change_bytes;
    ledger_->take(std::move(items[i].what));
    if (items[i].done)
      uncommitted_.push_back({std::move(items[i].done), next_number(), items[i].arrived});
    if (bytes < batch_bytes_max) {
      if (i + 1 < items.size()) continue;
      if (!needs_commit && postpone_commit())
        return std::min(clock::now() + batch_interval(), postponed_until_);
    }
    bytes = 0;
    if (commit()) continue;
    items.erase(items.begin(), items.begin() + static_cast<std::ptrdiff_t>(i + 1));
    refuse(items);
    return clock::now() + retry_interval;
  }
  look_at_room();  // last, so that the node knows of a full disk before anything is refused
  free_space();
  const clock::time_point wake = std::min(db_.sync_when_due(), room_at_);
  if (ledger_->has_work())
    return ledger_->pages().is_stalled() ? std::min(wake, clock::now() + retry_interval)
                                         : clock::now();
  return ledger_->segments().is_rewriting() ? std::min(wake, clock::now() + rewrite_interval)
                                            : wake;
}

// Deleted messages keep their space until the deletions are in a table, which RocksDB compacts.
void disk_store::free_space() {
  constexpr uint64_t freed_bytes_min = 1 << 20;
  constexpr std::chrono::seconds flush_interval{10};
  const bool is_worth_it =
      freed_bytes_ >= freed_bytes_min || count_.disk_bytes + shrunk_bytes_min_ <= peak_bytes_;
  if (!is_worth_it || clock::now() < flush_at_ || !db_.fault().ok()) return;
  freed_bytes_ = peak_bytes_ = 0;
  flush_at_ = clock::now() + flush_interval;
  db_.begin_flush();
}

// Before the first page is written. If this fails, older versions refuse the ledger's own format.
void disk_store::mark_format() {
  if (has_paged_format_ || ledger_->pages().empty()) return;
  has_paged_format_ = guard::replace_file(data_dir() + "/format", storage::paged_format_line).ok();
}

void disk_store::unmark_format() {
  if (has_paged_format_ && ledger_->pages().empty() && batch_.changes.empty() && db_.fault().ok() &&
      db_->SyncWAL().ok())
    guard::replace_file(data_dir() + "/format", storage::format_line).IgnoreError();
}

// Prompt receivers finish all messages before the commit, except the newest. Those would cost a
// sync in nearly every interval, so they wait for the next one. The earlier requests are answered.
bool disk_store::postpone_commit() {
  const clock::time_point now = clock::now();
  const uint64_t first = ledger_->segments().first_unwritten();
  const auto open = std::ranges::upper_bound(uncommitted_, first, {}, &uncommitted::end);
  if (now >= postponed_until_ || open == uncommitted_.begin() || open == uncommitted_.end() ||
      open->arrived < now - clock::duration(batch_interval()) / 5)
    return false;
  ledger_->publish(count_);
  std::for_each(uncommitted_.begin(), open, [](const uncommitted& u) { u.done(true); });
  uncommitted_.erase(uncommitted_.begin(), open);
  return true;
}

bool disk_store::commit() {
  for (uncommitted& u : std::exchange(uncommitted_, {})) waiting_.push_back(std::move(u.done));
  const uint64_t paged_bytes = ledger_->pages().bytes();
  last_read_ = {};
  batch_ = ledger_->next();
  freed_bytes_ += paged_bytes - std::min(paged_bytes, ledger_->pages().bytes());
  ledger_->publish(count_);
  mark_format();
  if (write_batch()) {
    postponed_until_ = clock::now() + storage::group_commit<item>::lazy_delay;
    if (std::exchange(has_repair_note_, false) && db_->SyncWAL().ok())
      storage::take_repair_note(path_);
    if (ledger_->pages().is_stalled()) db_.check(db_.error("cannot be read", last_read_));
    return true;
  }
  log::error("sessions_not_stored",
             {{"error", std::string(db_.fault().message())},
              {"hint", "messages for stored sessions are refused until the disk works again"}});
  // Otherwise their publishers would wait until then, also for what needs no disk.
  for (const answer& done : std::exchange(waiting_, {})) done(false);
  return false;
}

// Answers who waits for it when it has been written.
bool disk_store::write_batch() {
  size_t bytes = 0;
  for (const change& c : batch_.changes) bytes += c.key.size() + c.value.size() + 16;
  rocksdb::WriteBatch b(bytes);
  for (const change& c : batch_.changes) {
    auto* const family = db_.family(static_cast<size_t>(c.in));
    c.removes ? b.Delete(family, c.key) : b.Put(family, c.key, c.value);
  }
  if (!batch_.changes.empty())
    if (!db_.write(b, batch_.durable).ok()) return false;
  const ledger::batch written = std::exchange(batch_, {});
  for (const auto& f : written.to_call) f();
  for (const answer& done : std::exchange(waiting_, {})) done(true);
  return true;
}

// A postponed commit counts as a write that has failed, so its messages are kept.
void disk_store::refuse(std::vector<item>& items) {
  for (const uncommitted& u : std::exchange(uncommitted_, {})) u.done(false);
  for (item& i : items) {
    count_.refused += i.what.refuse();
    ledger_->take(std::move(i.what));
    if (i.done) i.done(false);
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<node_store>> open_on_disk(disk_options options) {
  auto opened = std::make_unique<disk_store>(options);
  absl::Status s = opened->open(false);
  if (absl::IsDataLoss(s)) {  // a read has found a damaged block
    if (auto repaired = opened->repair(s); !repaired.ok()) return repaired;
    opened.reset();
    opened = std::make_unique<disk_store>(std::move(options));
    s = opened->open(true);
  }
  if (!s.ok()) return s;
  return opened;
}

}  // namespace dunlin::store
