#include "broker/operate/history/recorder.hpp"

#include <pthread.h>

#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/operate/history/clocks.hpp"

namespace dunlin::operate {
namespace {

constexpr std::chrono::milliseconds history_write_interval{500};
constexpr uint64_t history_idle_trim_ms = 60'000;
constexpr size_t history_queries_max = 256, swept_counters_max = 1000;

// A minute with dropped events has an event at its end, under an ID that no client can have.
constexpr std::string_view gap_client_id{"\0gap", 4};
constexpr int64_t gap_minute_us = 60'000'000;
int64_t end_of_minute(int64_t us) { return us - us % gap_minute_us + gap_minute_us - 1; }

size_t memory_of(const history_event& e) {
  return sizeof e + e.detail.size() + e.client_id.size() + e.message_id.size() + e.topic.size();
}

}  // namespace

bool matches_client_pattern(std::string_view pattern, std::string_view id) {
  constexpr size_t none = std::string_view::npos;
  if (pattern.find('*') == none) return pattern == id;
  if (!id.starts_with(pattern.substr(0, pattern.find('*')))) return false;
  for (size_t star = pattern.find('*'); star != none; star = pattern.find('*')) {
    const size_t at = id.find(pattern.substr(0, star));
    if (at == none) return false;
    id.remove_prefix(at + star);
    pattern.remove_prefix(star + 1);
  }
  return id.ends_with(pattern);
}

history_recorder::history_recorder(std::unique_ptr<history_store> store, std::string node,
                                   const proto::History& c)
    : store_(std::move(store)), node_(std::move(node)) {
  configure(c);
  thread_ = std::thread([this] { run(); });
}

void history_recorder::configure(const proto::History& c) {
  const std::lock_guard lock(mutex_);
  if (configs_.empty() || configs_.back().SerializeAsString() != c.SerializeAsString())
    config_ = &configs_.emplace_back(c);
}

void history_recorder::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

// -- events come in -----------------------------------------------------------

bool history_recorder::selects_client(std::string_view id) const {
  const auto& patterns = config_.load()->clients();
  for (const std::string& pattern : patterns)
    if (matches_client_pattern(pattern, id)) return true;
  return patterns.empty();
}

bool history_recorder::selects_topic(std::string_view topic) const {
  for (const std::string& filter : config_.load()->topics())
    if (mqtt::matches(filter, topic)) return true;
  return false;
}

bool history_recorder::admits(priority p) {
  // All share one bucket and one buffer, of which the lower priorities can use only a part.
  const auto rank = static_cast<uint32_t>(p);
  const guard::rate rate{config_.load()->events_per_s_max(), 1000 + 2000 * rank};
  if (pending_bytes_ < pending_bytes_max / 4 * (2 + rank) &&
      rate_.try_take(1, rate, steady_clock_ms()))
    return true;
  count_unrecorded();
  return false;
}

void history_recorder::count_unrecorded() {
  ++dropped_;
  if (gap_began_us_ == 0) gap_began_us_ = wall_clock_us();
}

int64_t history_recorder::next_time_us() {
  return last_us_ = std::max(last_us_ + 1, wall_clock_us());
}

void history_recorder::enqueue(history_event e) {
  pending_bytes_ += memory_of(e);
  pending_.push_back(std::move(e));
}

void history_recorder::add(history_event e) {
  const std::lock_guard lock(mutex_);
  drop_counters::events closed;
  if (e.level != history_level::message) counters_.close(e.client_id, closed);
  for (history_event& drops : closed) enqueue(std::move(drops));
  // A given time is a whole millisecond, and has to become unique too.
  e.at_us = e.at_us == 0 ? next_time_us() : e.at_us + ++last_us_ % 1000;
  enqueue(std::move(e));
}

void history_recorder::add(std::string_view client_id, const client_event& e) {
  using kind = client_event::kind;
  if (e.what == kind::messages_dropped && !e.is_late) return;  // count_drops() has them
  // A stranger can cause these two at will.
  const bool is_rejection = e.what == kind::refused || e.what == kind::denied;
  if (!selects_client(client_id) || !admits(is_rejection ? priority::low : priority::high)) return;
  const bool is_seen = e.what == kind::connected || e.what == kind::disconnected;
  add({.at_us = e.is_late ? e.at_ms * 1000 : 0,
       .level = is_seen ? history_level::connection : history_level::session,
       .what = std::string(to_string(e.what)),
       .reason = std::string(e.reason),
       .detail = std::string(e.detail.view()),
       .client_id = std::string(client_id),
       .channel_id = e.connection ? channel_id(*e.connection) : "",
       .count = e.count ? e.count->load() : 0});
}

void history_recorder::count_drops(std::string_view client_id, std::string_view reason,
                                   uint64_t count) {
  if (!selects_client(client_id)) return;
  const std::lock_guard lock(mutex_);
  if (!counters_.add(client_id, reason, count, *config_.load(), next_time_us())) count_unrecorded();
}

void history_recorder::query(history_query q, reply done) {
  std::unique_lock lock(mutex_);
  if (stopping_ || queries_.size() >= history_queries_max) {
    const char* const why = stopping_ ? "the node is stopping" : "too many queries are waiting";
    lock.unlock();
    return done(absl::UnavailableError(why));
  }
  drop_counters::events changed;
  counters_.report(q.client_id, changed);
  for (history_event& drops : changed) enqueue(std::move(drops));
  queries_.emplace_back(std::move(q), std::move(done));
  wake_.notify_one();
}

// -- the thread ---------------------------------------------------------------

int64_t history_recorder::oldest_us() const {
  return wall_clock_us() - int64_t{config_.load()->retention_s()} * 1'000'000;
}

absl::Status history_recorder::write_batch() {
  if (auto s = store_->find_clients(batch_); !s.ok()) return s;
  if (auto s = store_->take_stored_drops(batch_); !s.ok()) return s;
  std::erase_if(
      batch_, [this](const history_event& e) { return e.session && !selects_client(e.client_id); });
  if (!batch_.empty()) {
    next_trim_ms_ = 0;
    if (auto s = store_->write(batch_); !s.ok()) return s;
  }
  batch_.clear();
  pending_bytes_ -= std::exchange(batch_bytes_, 0);
  return absl::OkStatus();
}

absl::Status history_recorder::flush() {
  if (auto s = write_batch(); !s.ok()) return s;  // one that has failed before
  {
    const std::lock_guard lock(mutex_);
    batch_ = std::exchange(pending_, {});
    batch_bytes_ = pending_bytes_;
    counters_.sweep(swept_counters_max, *config_.load(), wall_clock_us(), batch_);
    if (stopping_) counters_.report_all(batch_);
  }
  for (history_event& e : batch_) e.node = node_;
  mark_gap();
  return write_batch();
}

void history_recorder::mark_gap() {
  const int64_t began_us = gap_began_us_.exchange(0), last_us = end_of_minute(wall_clock_us());
  if (began_us == 0 || last_us <= gap_marked_us_) return;
  log::warn("history_events_dropped", {{"total", dropped()}});
  const int64_t first_us = end_of_minute(std::max({began_us, gap_marked_us_ + 1, oldest_us()}));
  for (int64_t us = first_us; us <= last_us; us += gap_minute_us)
    batch_.push_back({.at_us = us,
                      .level = history_level::connection,
                      .what = "gap",
                      .client_id = std::string(gap_client_id)});
  gap_marked_us_ = last_us;
}

absl::Status history_recorder::trim() {
  if (steady_clock_ms() < next_trim_ms_) return absl::OkStatus();
  // Enough steps for the largest batch. The rest follows after the next write.
  constexpr int steps_max = 16;
  for (int step = 0; step < steps_max; ++step) {
    const auto more = store_->trim(oldest_us(), config_.load()->bytes_max());
    if (!more.ok()) return more.status();
    if (*more) continue;
    next_trim_ms_ = steady_clock_ms() + history_idle_trim_ms;
    break;
  }
  return absl::OkStatus();
}

absl::StatusOr<history_page> history_recorder::read(history_query q) {
  history_page page;
  if (q.most == 0) return page;
  const int64_t oldest = std::max<int64_t>(oldest_us(), 0);
  q.since_us = std::max(q.since_us, oldest);
  if (q.since_us < q.before_us) {
    auto events = store_->read(q);
    if (!events.ok()) return events.status();
    page.events = std::move(*events);
    const int64_t last_us = end_of_minute(std::min(q.before_us - 1, INT64_MAX / 2));
    const auto gaps = store_->read({.client_id = std::string(gap_client_id),
                                    .level = history_level::connection,
                                    .since_us = q.since_us,
                                    .before_us = last_us + 1,
                                    .most = 1});
    if (!gaps.ok()) return gaps.status();
    page.has_gap = !gaps->empty();
  }
  if (q.client_id.empty()) return page;
  const auto seen = store_->read({.client_id = q.client_id,
                                  .level = history_level::connection,
                                  .since_us = oldest,
                                  .most = 1});
  if (!seen.ok()) return seen.status();
  if (!seen->empty()) page.last_seen_us = seen->front().at_us;
  return page;
}

void history_recorder::run() {
  ::pthread_setname_np(::pthread_self(), "history");
  next_trim_ms_ = steady_clock_ms() + history_idle_trim_ms;
  for (bool stops = false, failed = false; !stops;) {
    std::unique_lock lock(mutex_);
    wake_.wait_for(lock, history_write_interval, [this] { return stopping_ || !queries_.empty(); });
    stops = stopping_;
    auto queries = std::exchange(queries_, {});
    lock.unlock();
    absl::Status s = flush();
    if (!stops) s.Update(trim());
    if (!std::exchange(failed, !s.ok()) && failed)
      log::warn("history_not_stored", {{"error", std::string(s.message())}});
    // After one timeout, the other queries do not wait for theirs.
    absl::Status readable = stops ? s : absl::OkStatus();
    for (auto& [q, done] : queries) {
      auto page = readable.ok() ? read(std::move(q)) : absl::StatusOr<history_page>(readable);
      readable = page.status();
      if (page.ok()) page->is_behind = !batch_.empty();
      done(std::move(page));
    }
  }
}

}  // namespace dunlin::operate
