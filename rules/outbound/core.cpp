// The half of outbound_core that faces the publishers and the spool.
#include "rules/outbound/core.hpp"

#include <algorithm>

#include "rules/definition.hpp"
#include "rules/retry.hpp"

namespace dunlin::rules {
namespace {

outbound_options with_source(outbound_options o, const std::string& source,
                             const former_sources& former) {
  o.source = source;
  o.former = former;
  return o;
}

// A lane that has this much does not wait for more.
lanes_options lanes_options_of(const outbound_options& o) {
  size_t messages = o.in_envelopes()        ? o.rule.envelope_messages_max()
                    : o.in_message_groups() ? 1
                                            : o.limits.messages_max;
  return {o.keeps_order(), static_cast<uint32_t>(std::clamp<size_t>(messages, 1, UINT32_MAX)),
          std::max<size_t>(1, o.limits.bytes_max / 2),
          std::chrono::milliseconds(o.rule.linger_ms())};
}

bool has_qos2(std::string_view records) {
  for (device_message m; next_record(records, m) == record_walk::record;)
    if (m.qos == 2) return true;
  return false;
}

}  // namespace

outbound_core::outbound_core(outbound_options options, const spool_state& state)
    : options_(with_source(std::move(options), state.source, state.former)),
      writer_(state, options_.entry_bytes_max),
      backlog_({options_.window_bytes_max, options_.window_entries_max}, state),
      lanes_(lanes_options_of(options_)),
      spool_is_shared_(state.is_shared),
      batch_interval_ms_(state.batch_interval_ms),
      shared_bytes_max_(state.shared_bytes_max),
      messages_so_far_(state.messages),
      postponed_(std::chrono::milliseconds(state.batch_interval_ms)) {
  show_options();
}

void outbound_core::show_options() {
  show_definition(options_.rule, counters_);
  counters_.type = options_.kind == record_kind::event ? "status" : "outbound";
}

ec outbound_core::check_store(std::string_view records, uint32_t count, bool overfills) const {
  constexpr uint64_t overfill_bytes_max = 64 << 20;
  if (stopping_) return ec::stopping;
  if (count_records(records) != count) return ec::bad_records;
  const auto unwritten = writer_.unwritten_bytes() + records.size();
  const uint64_t bytes = backlog_.bytes() + unwritten, most = options_.rule.spool_bytes_max();
  if (bytes > most && (!overfills || bytes - most > overfill_bytes_max)) return ec::spool_full;
  if (unwritten > options_.unwritten_bytes_max) return ec::overloaded;
  return ec::none;
}

// A rule that keeps up with a slow backend is always a little late, but its spool stays small.
bool outbound_core::has_backlog(instant now) const {
  constexpr int64_t small_late_ms = 10'000, large_late_ms = 1'000;
  if (backlog_.messages() == 0) return false;
  const bool is_large = backlog_.bytes() >= shared_bytes_max_ / 32;
  const int64_t late_ms = now.ms - backlog_.oldest_ms() - options_.rule.linger_ms();
  return late_ms >= (is_large ? large_late_ms : small_late_ms);
}

// A change of this key does not wait for the requests to a backend that hangs.
bool outbound_core::drops_when_full() const {
  return (next_options_ ? *next_options_ : options_).rule.when_blocked() == proto::Rule::DROP;
}

uint64_t outbound_core::room(instant now) const {
  if (drops_when_full()) return UINT64_MAX;
  if (lacks_shared_space(now)) return 0;
  const uint64_t most = options_.rule.spool_bytes_max();
  return most - std::min(most, backlog_.bytes() + writer_.unwritten_bytes());
}

void outbound_core::note_full_spool(bool is_shared_limit, instant now) {
  const std::string why = is_shared_limit
                              ? "the spools have used their share of store.postgresql.bytes_max"
                              : std::to_string(options_.rule.spool_bytes_max()) +
                                    " bytes (spool_bytes_max) wait for the backend";
  note_error("the spool is full: " + why, now);
}

void outbound_core::note_refused(uint64_t count, instant now) {
  if (count == 0) return;
  counters_.refused += count;
  note_full_spool(lacks_shared_space(now), now);
}

void outbound_core::drop(uint64_t ticket, uint32_t count, instant now) {
  counters_.dropped += count;
  counters_.last_error += "; the rule drops new messages";
  dropping_until_ = now.at + std::chrono::minutes(1);
  effects_.emplace_back(effect::answer{{ticket}, ec::dropped});
}

void outbound_core::store(uint64_t ticket, std::string records, uint32_t count, instant now,
                          bool must_be_written, bool may_wait, bool may_overfill, bool may_drop) {
  const bool overfills = may_overfill && !drops_when_full();
  auto fault = check_store(records, count, overfills);
  if (fault == ec::spool_full) {
    note_full_spool(false, now);
  } else if (fault == ec::none && !overfills && lacks_shared_space(now)) {
    fault = ec::spool_full;
    note_full_spool(true, now);
  }
  if (fault == ec::spool_full && may_drop && drops_when_full()) return drop(ticket, count, now);
  if (fault != ec::none || count == 0) {
    if (fault != ec::none) counters_.refused += count;
    effects_.emplace_back(effect::answer{{ticket}, fault});
    return;
  }
  if (!may_wait && !spool_is_shared_)
    next_round_.is_urgent = true;
  else if (batch_interval_ms_ > 0)
    note_clients(records, now);
  if (spool_is_shared_ && options_.rule.acknowledge() == proto::Rule::STORED) {
    postponed_.note_store(count, unwritten_messages_ > 0 || postponed_.has_unwritten(), now.at);
    must_be_written = must_be_written || has_qos2(records);
  }
  writer_.add(ticket, std::move(records), count);
  unwritten_messages_ += count;
  messages_so_far_ += count;
  ++next_round_.stores;
  next_round_.messages += count;
  next_round_.must_be_written |= must_be_written || options_.kind == record_kind::event;
  write_next_round(now);
}

// The first records are enough to tell a few clients from many.
void outbound_core::note_clients(std::string_view records, instant now) {
  device_message m;
  for (int i = 0; i < 2 * recent_clients::few && next_record(records, m) == record_walk::record;
       ++i)
    clients_.add(m.client_id, static_cast<uint64_t>(now.ms));
}

// A shared spool only holds what is not durable. That is unsafe for what no client would repeat,
// and useless while the backend is slow.
bool outbound_core::needs_durable_round(instant now) const {
  if (options_.rule.acknowledge() == proto::Rule::STORED) return true;
  const bool is_slow = backlog_.messages() > 0 && now.ms - backlog_.oldest_ms() >= spool_hold_ms;
  return spool_is_shared_ && (next_round_.must_be_written || is_slow);
}

std::optional<outbound_core::time_point> outbound_core::try_postpone_round(instant now) {
  if (!spool_is_shared_ || options_.rule.acknowledge() != proto::Rule::STORED ||
      next_round_.must_be_written || !expects_confirmations() || !has_place())
    return std::nullopt;
  // After a crash, those would be sent again, and no newer message would follow them.
  if (options_.keeps_order() && has_written_entries_) return std::nullopt;
  const int64_t oldest_ms = backlog_.messages() > 0 ? now.ms - backlog_.oldest_ms() : 0;
  return postponed_.try_postpone(
      {.until_sent = std::max({now.at, lanes_.due_if_added(now.at), next_send()}) - now.at,
       .follows_request = options_.keeps_order() && !requests_.empty(),
       .oldest = std::chrono::milliseconds(oldest_ms),
       .is_quiet = clients_.are_few(static_cast<uint64_t>(now.ms))},
      now.at);
}

void outbound_core::write_postponed(instant now) {
  if (postponed_.due() == time_point::max()) return;
  if (now.at < postponed_.due() && expects_confirmations()) return;
  postponed_.begin_writing();
  effects_.emplace_back(effect::write_held{});
}

void outbound_core::hurry_next_round(instant now) {
  next_round_.is_urgent = has_next_round();
  write_next_round(now);
}

void outbound_core::write_next_round(instant now) {
  if (writer_.writing() || !has_next_round()) return;
  const auto postponed = try_postpone_round(now);
  const bool durable = !postponed && needs_durable_round(now);
  const bool is_full = next_round_.messages >= batch_pacer::full_messages ||
                       writer_.unwritten_bytes() >= options_.entry_bytes_max;
  const auto now_ms = static_cast<uint64_t>(now.ms);
  const batch_pacer::batch next{.requests = next_round_.stores,
                                .is_quiet = clients_.are_few(now_ms),
                                .is_urgent = next_round_.is_urgent || is_full || stopping_};
  if (const uint64_t wait_ms =
          durable ? write_pace_.try_start(next, now_ms, batch_interval_ms_) : 0) {
    // An earlier time by a fraction of a millisecond would only cost another timer.
    if (next_round_.due <= now.at || next_round_.due == time_point::max())
      next_round_.due = now.at + std::chrono::milliseconds(wait_ms);
    return;
  }
  next_round_ = {};
  round_ = {now.at, durable && options_.rule.acknowledge() == proto::Rule::STORED, postponed};
  if (durable) postponed_.begin_writing();  // the spool writes in order
  for (auto& e : writer_.next_round(now.ms))
    effects_.emplace_back(effect::write_entry{std::move(e), durable, postponed.has_value()});
}

void outbound_core::entry_written(const absl::Status& result, instant now) {
  auto [entry, tickets] = writer_.finish(result.ok());
  unwritten_messages_ -= entry.count;
  spool_failed_ = !result.ok();
  if (spool_failed_) {
    counters_.refused += entry.count;
    note_error(std::string(result.message()), now);
    effects_.emplace_back(effect::answer{std::move(tickets), ec::store_failed});
  } else {
    counters_.taken += entry.count;
    if (round_.postponed) postponed_.add(entry.sequence, *round_.postponed);
    if (round_.answers) {
      postponed_.note_commit(now.at - round_.started);
      effects_.emplace_back(effect::answer{std::exchange(tickets, {}), ec::none});
    }
    if (auto* in_window = backlog_.add_written(std::move(entry), std::move(tickets)))
      add_to_lanes(*in_window, now);
  }
  wake(now);
}

// After a failure the messages keep their IDs and are still sent, so their publishers go on waiting
// for the backend.
void outbound_core::entry_committed(uint64_t sequence, const absl::Status& result, instant now) {
  postponed_.end_before(sequence + 1);
  if (!result.ok()) return note_error(std::string(result.message()), now);
  if (auto tickets = backlog_.take_waiting(sequence); !tickets.empty())
    effects_.emplace_back(effect::answer{std::move(tickets), ec::none});
}

void outbound_core::add_to_lanes(backlog::entry& e, instant now) {
  const std::string_view all{*e.stored.records};
  std::string_view left{all};
  device_message m;
  while (true) {
    const auto offset = static_cast<uint32_t>(all.size() - left.size());
    const auto walk = next_record(left, m);
    if (walk == record_walk::end) break;
    const message_ref ref{e.slot, offset, e.unfinished++};
    if (walk == record_walk::damaged) {
      give_up(ref, 0, "the rest of a spool entry is damaged", now);
      break;
    }
    lanes_.add(lane_key(m), ref, all.size() - left.size() - offset, now.at);
  }
  if (e.unfinished == 0) remove_finished();
}

void outbound_core::read_ahead(instant now) {
  if (stopping_) return;
  if (auto r = backlog_.start_read(now.at))
    effects_.emplace_back(effect::read_entries{r->from, r->to, r->bytes});
}

void outbound_core::entries_read(std::vector<spool_entry> entries, uint64_t to, instant now) {
  for (auto& e : entries) add_to_lanes(backlog_.add_read(std::move(e)), now);
  backlog_.end_read(to, entries.empty());
  if (auto lost = backlog_.take_damage(); lost.messages > 0) {
    counters_.damaged += lost.messages;
    note_error(std::to_string(lost.messages) + " messages were in a damaged part of the spool",
               now);
    effects_.emplace_back(effect::answer{std::move(lost.waiting), ec::store_failed});
  }
  remove_finished();
  wake(now);
}

void outbound_core::read_failed(const absl::Status& fault, instant now) {
  backlog_.fail_read(now.at + retry_max(options_.rule));
  note_error(std::string(fault.message()), now);
}

void outbound_core::finish(const message_ref& m) {
  if (auto tickets = backlog_.finish(m); !tickets.empty())
    effects_.emplace_back(effect::answer{std::move(tickets), ec::none});
}

void outbound_core::remove_finished() {
  const auto r = backlog_.remove_finished();
  if (!r) return;
  postponed_.end_before(r->before);
  effects_.emplace_back(effect::remove_entries{r->before, r->next_message});
}

void outbound_core::change(outbound_options next, instant now) {
  next_options_ = with_source(std::move(next), options_.source, options_.former);
  wake(now);
}

// Options decide which messages may share a batch, so all unsent messages find new lanes.
void outbound_core::use_next_options(instant now) {
  if (!std::ranges::all_of(requests_, [](const auto& r) { return r.second.waiting; })) return;
  auto unsent = lanes_.messages();
  for (const auto& [id, r] : requests_)
    unsent.insert(unsent.end(), r.messages.begin(), r.messages.end());
  const auto aside = std::exchange(aside_, {}).messages();
  unsent.insert(unsent.end(), aside.begin(), aside.end());
  std::ranges::sort(unsent, &message_ref::is_before);
  requests_.clear();
  options_ = std::move(*next_options_);
  next_options_.reset();
  ++changes_;
  queue_ = {};
  pace_ = {};
  show_options();
  lanes_ = lanes(lanes_options_of(options_));
  device_message m;
  for (const auto& ref : unsent) {
    const auto size = backlog_.read_message(ref, m);
    lanes_.add(lane_key(m), ref, size, now.at);
  }
}

void outbound_core::stop(instant now) {
  stopping_ = true;
  wake(now);
}

void outbound_core::hold(bool held, instant now) {
  held_ = held;
  wake(now);
}

bool outbound_core::has_more_to_send() const {
  return std::ranges::any_of(requests_, [](const auto& r) { return r.second.from != nullptr; }) ||
         backlog_.has_more_to_read() || !lanes_.empty();
}

bool outbound_core::idle() const {
  return !writer_.writing() && !postponed_.has_unwritten() && !letters_.writing &&
         std::ranges::all_of(requests_, [](const auto& r) { return r.second.waiting; });
}

void outbound_core::note_error(std::string text, instant now) {
  counters_.last_error = std::move(text);
  counters_.last_error_ms = now.ms;
}

std::string_view outbound_core::state() const {
  if (stopping_) return "stopped";
  if (options_.removed && backlog_.messages() == 0) return "removed";
  if (spool_failed_) return "retrying";  // also while it is paused, since publishers are refused
  if (options_.rule.paused() && !options_.removed) return "paused";
  if (letters_.full) return "blocked";
  if (queue_.now == health::misconfigured) return "misconfigured";
  if (backlog_.read_failed() || queue_.now == health::retrying) return "retrying";
  return options_.removed ? "draining" : "running";
}

rule_load outbound_core::load(instant now) const {
  const uint64_t messages = backlog_.messages() + unwritten_messages_;
  uint64_t sent = letters_.all.size();
  for (const auto& [id, r] : requests_) sent += r.messages.size();
  const auto now_ms = std::chrono::floor<std::chrono::milliseconds>(now.at.time_since_epoch());
  return {.now_ms = static_cast<uint64_t>(now_ms.count()),
          .messages = messages,
          .bytes = backlog_.bytes() + writer_.unwritten_bytes(),
          .unsent = messages - std::min(messages, sent + aside_.size()),
          .finished = messages_so_far_ - messages,
          .changes = changes_,
          .room = room(now),
          .has_ended = stopping_ || options_.removed};
}

rule_status outbound_core::status(instant now) {
  auto s = counters_;
  s.state = state();
  s.dropping = now.at < dropping_until_;
  if (letters_.full) s.last_error = dead_letters_are_full;
  s.rate = sent_.messages.per_second(now.at);
  s.send_times = sent_.times;
  s.lag = backlog_.messages();
  s.spool_bytes = backlog_.bytes() + writer_.unwritten_bytes();
  auto oldest = backlog_.oldest_ms();
  s.oldest_ms = s.lag > 0 && oldest > 0 ? std::max<int64_t>(0, now.ms - oldest) : 0;
  return s;
}

}  // namespace dunlin::rules
