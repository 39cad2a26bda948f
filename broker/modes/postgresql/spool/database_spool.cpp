#include "broker/modes/postgresql/spool/database_spool.hpp"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <charconv>
#include <future>
#include <utility>

#include "base/bytes.hpp"
#include "base/crypto.hpp"
#include "base/log.hpp"

namespace dunlin::spool {
namespace {

using postgresql::array;
using postgresql::bytea;
using postgresql::parameters;
using postgresql::text;

// A call ends with the entry or the dead letter that reaches it.
constexpr size_t call_bytes_max = size_t{4} << 20;
constexpr int64_t listed_bytes_max = int64_t{16} << 20;  // of dead letters, in the same way
constexpr std::chrono::seconds request_timeout{5};       // of operators' requests, and of flush()

absl::Status database_is_unavailable() {
  return absl::UnavailableError("the database is unavailable: see `dunlin status`");
}

// Blocks until `begin(answer)` has answered. Unlike a lane, it gives up when the database is down.
template <class T, class Begin>
absl::StatusOr<T> await_database(const postgresql::database& db, const Begin& begin) {
  if (!db.has_lease()) return database_is_unavailable();
  const auto promise = std::make_shared<std::promise<absl::StatusOr<T>>>();
  auto result = promise->get_future();
  begin([promise](absl::StatusOr<T> r) { promise->set_value(std::move(r)); });
  if (result.wait_for(request_timeout) != std::future_status::ready)
    return database_is_unavailable();
  return result.get();
}

template <class T, class Size>
std::vector<T> take_batch(std::deque<T>& all, const Size& size_of) {
  std::vector<T> batch;
  for (size_t bytes = 0; !all.empty() && bytes < call_bytes_max; all.pop_front()) {
    bytes += size_of(all.front());
    batch.push_back(std::move(all.front()));
  }
  return batch;
}

uint64_t unsigned_of(const postgresql::field& f) { return static_cast<uint64_t>(f.int64()); }

// The arguments of write_spools. A full database still takes the entries that have been answered,
// and the removals, which make room.
parameters encode_write(const write_queue::batch& batch, bool is_full) {
  array<int64_t> sources, sequences, first_messages, times, sent_sources, befores;
  array<text> rule_ids;
  array<int32_t> counts;
  array<bytea> records;
  for (const write_queue::item& i : batch.items) {
    if (!i.entry.records || (is_full && i.answer)) continue;
    sources.push_back(i.source);
    rule_ids.push_back(std::string_view(i.rule));
    sequences.push_back(static_cast<int64_t>(i.entry.sequence));
    first_messages.push_back(static_cast<int64_t>(i.entry.first_message));
    times.push_back(i.entry.stored_ms);
    counts.push_back(static_cast<int32_t>(i.entry.count));
    records.push_back(std::string_view(*i.entry.records));
  }
  for (const auto& [source, before] : batch.removals) {
    sent_sources.push_back(source);
    befores.push_back(static_cast<int64_t>(before));
  }
  return parameters(std::move(sources), std::move(rule_ids), std::move(sequences),
                    std::move(first_messages), std::move(times), std::move(counts),
                    std::move(records), std::move(sent_sources), std::move(befores));
}

}  // namespace

int64_t random_source() { return postgresql::field(crypto::random_bytes(8)).int64(); }

std::string source_text(int64_t source) {
  return absl::StrCat(absl::Hex(static_cast<uint64_t>(source), absl::kZeroPad16));
}

// -- entries --------------------------------------------------------------------------------------

absl::StatusOr<std::vector<std::string>> database_spool::rules() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> all;
  all.reserve(sources_.size());
  for (const auto& [rule, source] : sources_) all.push_back(rule);
  return all;
}

absl::StatusOr<rules::spool_state> database_spool::attach(const std::string& rule) {
  const std::lock_guard lock(mutex_);
  return rules::spool_state{.source = source_text(sources_[rule] = random_source()),
                            .is_shared = true,
                            .batch_interval_ms = batch_interval_ms_,
                            .shared_bytes_max = bytes_max_};
}

void database_spool::detach(const std::string& rule) {
  const std::lock_guard lock(mutex_);
  sources_.erase(rule);
}

// The caller holds the mutex.
int64_t database_spool::source_of(const std::string& rule_or_source) const {
  if (const auto own = sources_.find(rule_or_source); own != sources_.end()) return own->second;
  uint64_t adopted = 0;
  std::from_chars(rule_or_source.data(), rule_or_source.data() + rule_or_source.size(), adopted,
                  16);
  return static_cast<int64_t>(adopted);
}

void database_spool::append(const std::string& rule, rules::spool_entry entry, bool durable,
                            done answer) {
  add_entry({.rule = rule, .entry = std::move(entry), .answer = std::move(answer)}, durable);
}

void database_spool::hold(const std::string& rule, rules::spool_entry&& entry, done&& answer,
                          done&& committed) {
  add_entry({.rule = rule,
             .entry = std::move(entry),
             .answer = std::move(answer),
             .committed = std::move(committed)},
            false);
}

void database_spool::add_entry(write_queue::item i, bool durable) {
  {
    const std::lock_guard lock(mutex_);
    i.source = source_of(i.rule);
    i.since_ms = postgresql::boot_clock_ms();
    // Without a lease the node may have been expelled, and then must send nothing new.
    unwritten_.add(std::move(i), !durable && db_.has_lease() && !db_.is_full());
    if (!unwritten_.has_items()) return;
  }
  send_entries();
}

void database_spool::write_held(const std::string& rule) {
  {
    const std::lock_guard lock(mutex_);
    unwritten_.queue_held_of(source_of(rule));
    if (!unwritten_.has_items()) return;
  }
  send_entries();
}

bool database_spool::has_written_entries(const std::string& rule) const {
  const std::lock_guard lock(mutex_);
  return unwritten_.has_written(source_of(rule));
}

void database_spool::remove(const std::string& rule, uint64_t before, uint64_t) {
  const std::lock_guard lock(mutex_);
  unwritten_.remove(source_of(rule), before);
}

void database_spool::send_due() {
  {
    const std::lock_guard lock(mutex_);
    unwritten_.queue_held(postgresql::boot_clock_ms() - rules::spool_hold_ms);
  }
  send_entries();
}

void database_spool::send_entries() {
  std::unique_lock lock(mutex_);
  if (writes_entries_ || (!unwritten_.has_items() && !unwritten_.has_removals())) return;
  writes_entries_ = true;
  auto batch = unwritten_.take(call_bytes_max);
  lock.unlock();
  const bool is_full = db_.is_full();
  parameters arguments = encode_write(batch, is_full);
  auto written = [this, is_full,
                  items = std::move(batch.items)](const absl::StatusOr<std::string>& r) {
    const absl::Status result =
        is_full
            ? absl::ResourceExhaustedError("the database has reached store.postgresql.bytes_max")
            : r.status();
    std::unique_lock again(mutex_);
    unwritten_.finish(items);
    for (const write_queue::item& i : items) {
      if (i.answer) i.answer(result);
      if (i.committed && (!i.answer || result.ok())) i.committed(r.status());
    }
    writes_entries_ = false;
    const bool has_more = unwritten_.has_items();
    again.unlock();
    if (has_more) send_entries();
  };
  db_.kept().write("write_spools", std::move(arguments), std::move(written));
}

void database_spool::flush() {
  await_database<bool>(db_, [this](const auto& answer) {
    std::unique_lock lock(mutex_);
    unwritten_.queue_held(UINT64_MAX);
    unwritten_.add({.answer = [answer](const absl::Status&) { answer(true); }}, false);
    lock.unlock();
    send_entries();
  }).IgnoreError();
}

void database_spool::read(const std::string& rule, uint64_t from, uint64_t to, size_t bytes_max,
                          std::function<void(entries)> answer) {
  std::unique_lock lock(mutex_);
  const int64_t source = source_of(rule);
  const parameters arguments(source, static_cast<int64_t>(from), static_cast<int64_t>(to),
                             static_cast<int64_t>(std::min(bytes_max, call_bytes_max)));
  auto decode = [answer = std::move(answer)](const absl::StatusOr<postgresql::rows>& rows) {
    if (!rows.ok()) return answer(rows.status());
    std::vector<rules::spool_entry> found;
    for (const postgresql::row r : *rows)
      found.push_back({unsigned_of(r[1]), unsigned_of(r[2]), static_cast<uint32_t>(r[4].int32()),
                       r[3].int64(), std::make_shared<const std::string>(r[5].bytes())});
    answer(std::move(found));
  };
  const auto begin = [this, arguments, decode = std::move(decode)](const absl::Status&) {
    db_.kept().read("read_spool", arguments, decode);
  };
  if (!unwritten_.has_unwritten(source)) return begin(absl::OkStatus());
  unwritten_.add({.source = source, .answer = begin}, false);
  lock.unlock();
  send_entries();
}

// -- what all nodes share -------------------------------------------------------------------------

void database_spool::survey(std::function<void(absl::StatusOr<totals>)> answer) {
  auto decode = [this, answer = std::move(answer)](const absl::StatusOr<postgresql::rows>& rows) {
    if (!rows.ok()) return answer(rows.status());
    totals unsent;
    std::unique_lock lock(mutex_);
    for (const postgresql::row r : *rows) {
      const std::string rule(r[0].bytes());
      rules::dead_letter_count& letters = letter_counts_[rule];
      letters = {unsigned_of(r[1]), unsigned_of(r[2]), unsigned_of(r[4]), letters.dropped};
      if (r[5].is_null()) continue;
      rules::spool_state& s = unsent[rule];
      s.messages = unsigned_of(r[5]);
      s.bytes = unsigned_of(r[6]);
      s.oldest_ms = r[7].int64();
    }
    lock.unlock();
    answer(std::move(unsent));
  };
  db_.kept().read("survey_spools", {}, std::move(decode));
}

// The last quarter is left to sessions, whose offline queues stop at 15/16
// (sql/functions/inboxes.sql).
// Without a cap, queues can be long. Then the last eighth is left to short ones, but spools still
// get a quarter of that: refusing their messages would free little.
void database_spool::note_total(std::optional<uint64_t> bytes, bool has_queue_cap) {
  constexpr uint64_t warning_interval_ms = 60'000;
  const uint64_t queued_bytes = db_.health().queued_bytes;  // includes the spools
  const uint64_t now_ms = postgresql::boot_clock_ms();
  const std::lock_guard lock(mutex_);
  total_bytes_ = bytes.value_or(std::min(total_bytes_, queued_bytes));
  const bool crowds_short_queues = !has_queue_cap && queued_bytes >= bytes_max_ - bytes_max_ / 8 &&
                                   total_bytes_ >= bytes_max_ / 32;
  is_short_of_space_ =
      bytes_max_ != 0 && (total_bytes_ >= bytes_max_ - bytes_max_ / 4 || crowds_short_queues);
  if (!is_short_of_space_ || now_ms < next_warning_ms_) return;
  next_warning_ms_ = now_ms + warning_interval_ms;
  log::warn("database_spools_full",
            {{"spooled_bytes", total_bytes_},
             {"hint",
              "rules with a backlog reject messages; repair their backends, or raise "
              "store.postgresql.bytes_max"}});
}

database_spool::totals database_spool::abandoned() const {
  const std::lock_guard lock(mutex_);
  return abandoned_;
}

void database_spool::set_abandoned(totals without_rule) {
  const std::lock_guard lock(mutex_);
  abandoned_ = std::move(without_rule);
}

// -- dead letters ---------------------------------------------------------------------------------

// Answers when count_dead_letters() shows the change. The function returns 8 bytes for each rule
// in `limited`: the number of letters that it has dropped.
void database_spool::change_letters(std::string_view function, parameters arguments, done answer,
                                    std::vector<std::string> limited) {
  db_.kept().write(function, std::move(arguments),
                   [this, answer = std::move(answer),
                    limited = std::move(limited)](const absl::StatusOr<std::string>& r) {
                     if (!r.ok()) return answer(r.status());
                     for (size_t i = 0; i < std::min(limited.size(), r->size() / 8); ++i) {
                       const std::lock_guard lock(mutex_);
                       letter_counts_[limited[i]].dropped +=
                           key_number(std::string_view(*r).substr(8 * i, 8));
                     }
                     survey([answer](const auto&) { answer(absl::OkStatus()); });
                   });
}

void database_spool::add_dead_letters(const std::string& rule,
                                      std::vector<rules::dead_letter> letters, done answer,
                                      rules::dead_letter_limit limit) {
  {
    const std::lock_guard lock(mutex_);
    letters_.push_back({rule, std::move(letters), std::move(answer), limit});
  }
  send_letters();
}

void database_spool::send_letters() {
  std::unique_lock lock(mutex_);
  if (writes_letters_ || letters_.empty()) return;
  writes_letters_ = true;
  auto batch = take_batch(letters_, [](const pending_letters& p) {
    size_t bytes = 0;
    for (const rules::dead_letter& l : p.letters) bytes += l.reason.size() + l.record.size();
    return bytes;
  });
  lock.unlock();
  std::vector<std::string> limited;
  array<text> rule_ids, limited_ids;
  array<int64_t> times, messages_max, bytes_max;
  array<int32_t> codes;
  array<bytea> reasons, records;
  std::vector<done> answers;
  for (pending_letters& p : batch) {
    answers.push_back(std::move(p.answer));
    if (p.limit.messages > 0) {
      limited.push_back(p.rule);
      limited_ids.push_back(std::string_view(p.rule));
      messages_max.push_back(static_cast<int64_t>(p.limit.messages));
      bytes_max.push_back(static_cast<int64_t>(std::min<uint64_t>(p.limit.bytes, INT64_MAX)));
    }
    for (const rules::dead_letter& l : p.letters) {
      rule_ids.push_back(std::string_view(p.rule));
      times.push_back(l.time_ms);
      codes.push_back(l.code);
      reasons.push_back(std::string_view(l.reason));
      records.push_back(std::string_view(l.record));
    }
  }
  change_letters(
      "add_and_trim_dead_letters",
      parameters(std::move(rule_ids), std::move(times), std::move(codes), std::move(reasons),
                 std::move(records), std::move(limited_ids), std::move(messages_max),
                 std::move(bytes_max)),
      [this, answers = std::move(answers)](const absl::Status& result) {
        for (const done& answer : answers) answer(result);
        std::unique_lock again(mutex_);
        writes_letters_ = false;
        again.unlock();
        send_letters();
      },
      std::move(limited));
}

void database_spool::remove_dead_letters(const std::string& rule, uint64_t n,
                                         const rules::dead_letter_count& counted, done answer) {
  if (!db_.has_lease()) return answer(database_is_unavailable());
  change_letters("remove_dead_letters",
                 parameters(text{rule}, static_cast<int64_t>(counted.first + n)),
                 std::move(answer));
}

rules::dead_letter_count database_spool::count_dead_letters(const std::string& rule) const {
  const std::lock_guard lock(mutex_);
  const auto found = letter_counts_.find(rule);
  return found == letter_counts_.end() ? rules::dead_letter_count{} : found->second;
}

std::map<std::string, rules::dead_letter_count> database_spool::count_all_dead_letters() const {
  const std::lock_guard lock(mutex_);
  return letter_counts_;
}

absl::StatusOr<std::vector<rules::dead_letter>> database_spool::list_dead_letters(
    const std::string& rule, size_t max, uint64_t from) const {
  const auto rows = await_database<postgresql::rows>(db_, [&](auto answer) {
    db_.kept().read("list_dead_letters",
                    parameters(text{rule}, static_cast<int64_t>(from), static_cast<int64_t>(max),
                               listed_bytes_max),
                    std::move(answer));
  });
  if (!rows.ok()) return rows.status();
  std::vector<rules::dead_letter> letters;
  for (const postgresql::row r : *rows)
    letters.push_back({r[2].int64(), r[3].int32(), std::string(r[4].bytes()),
                       std::string(r[5].bytes()), unsigned_of(r[1])});
  return letters;
}

absl::StatusOr<bool> database_spool::claim_dead_letters(const std::string& rule) {
  const auto result = await_database<std::string>(db_, [&](auto answer) {
    db_.kept().write("claim_dead_letters", parameters(text{rule}), std::move(answer));
  });
  if (!result.ok()) return result.status();
  return !result->empty();
}

// The lane keeps the order, so this follows the claim and the removal, even after an outage.
void database_spool::release_dead_letters(const std::string& rule) {
  db_.kept().write("release_dead_letters", parameters(text{rule}),
                   [](const absl::StatusOr<std::string>&) {});
}

// -- commit marks ---------------------------------------------------------------------------------

absl::StatusOr<rules::commit_marks> database_spool::load_marks(const std::string& consumer) const {
  const auto rows = await_database<postgresql::rows>(db_, [&](auto answer) {
    db_.kept().read("load_commit_marks", parameters(text{consumer}), std::move(answer));
  });
  if (!rows.ok()) return rows.status();
  rules::commit_marks all;
  for (const postgresql::row r : *rows)
    all[std::string(r[0].bytes())] = {r[1].int64(), r[2].int64()};
  return all;
}

void database_spool::save_marks(const std::string& consumer, rules::commit_marks changed) {
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [partition, mark] : changed) marks_[consumer][partition] = mark;
  }
  send_marks();
}

void database_spool::send_marks() {
  std::unique_lock lock(mutex_);
  if (writes_marks_ || marks_.empty()) return;
  writes_marks_ = true;
  const auto all = std::exchange(marks_, {});
  lock.unlock();
  array<text> consumers, partitions;
  array<int64_t> times, positions;
  for (const auto& [consumer, marks] : all)
    for (const auto& [partition, mark] : marks) {
      consumers.push_back(std::string_view(consumer));
      partitions.push_back(std::string_view(partition));
      times.push_back(mark.time_ms);
      positions.push_back(mark.position);
    }
  db_.kept().write("save_commit_marks",
                   parameters(std::move(consumers), std::move(partitions), std::move(times),
                              std::move(positions)),
                   [this](const absl::StatusOr<std::string>&) {
                     std::unique_lock again(mutex_);
                     writes_marks_ = false;
                     again.unlock();
                     send_marks();
                   });
}

}  // namespace dunlin::spool
