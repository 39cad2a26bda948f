// The part of outbound_core that takes the message queue's answers: retries, the search for a bad
// message, and dead letters.
#include <algorithm>
#include <utility>

#include "rules/outbound/core.hpp"

namespace dunlin::rules {
namespace {

// A batch is split when the backend has answered it with an error so often.
constexpr uint32_t failures_before_split = 3;
// A request that has failed so often while others succeed fails for a reason of its own, and gives
// its place to others. If none succeeds, one request does so each minute: perhaps all that have a
// place are of that kind.
constexpr uint32_t failures_with_place_max = 5;
constexpr std::chrono::minutes place_given_every{1};
// After a timeout, the rule tries larger batches so often even if the responses stay slow.
constexpr std::chrono::minutes larger_batch_every{1};
constexpr uint32_t strikes_max = 5;          // see attempts::strikes
constexpr int tolerance_lasts_backoffs = 3;  // of retry_max_ms
// While the backend accepts nothing, the wait for the next message doubles after so many suspects.
constexpr size_t suspects_per_backoff_step = 64;
constexpr size_t letters_at_once_max = 1000, letter_bytes_at_once_max = size_t{4} << 20;
constexpr std::chrono::seconds look_for_room_every{1};

}  // namespace

void outbound_core::batch_sent(uint64_t id, const queue_result& result, instant now) {
  const auto at = requests_.find(id);
  if (at == requests_.end()) return;
  request& r = at->second;
  if (!result.warning.empty()) note_error(result.warning, now);
  if (result.what != outcome::ok || result.unreplicated) note_error(result.error, now);
  if (result.what == outcome::ok && result.rejected.empty() && queue_.replicas.is_probe(id)) {
    queue_.replicas = {};
    queue_.sent_with_probe = counters_.sent + 1;
  }
  const message_ref first = r.messages.front();
  if (settle(r, result, now)) r.tried = {};
  // The message that was to be skipped has passed after all.
  if (!r.messages.empty() && first.is_before(r.messages.front())) r.skips = false;
  if (r.messages.empty()) {
    end_request(id, now);
  } else if (result.what != outcome::refused) {
    result.unreplicated || queue_.replicas.is_probe(id) ? await_replicas(id, result, now)
                                                        : on_retry(id, result, now);
  } else if (r.messages.size() > 1) {
    note_refusals(0, result.error, now);
    split(id, 0, now);
  } else {
    if (!r.from) release_device(r.messages.front());
    give_up(r.messages.front(), result.code, result.error, now);
    note_refusals(1, result.error, now);
    end_request(id, now);
  }
  remove_finished();
  wake(now);
}

// Takes the messages out of the request that need no other attempt. Returns whether there were any.
bool outbound_core::settle(request& r, const queue_result& result, instant now) {
  enum class fate : uint8_t { open, sent, expired, rejected };
  std::vector<fate> fates(r.messages.size(), result.what == outcome::ok ? fate::sent : fate::open);
  for (const size_t index : result.delivered) fates.at(index) = fate::sent;
  for (const size_t index : result.expired) fates.at(index) = fate::expired;
  for (const auto& one : result.rejected) fates.at(one.index) = fate::rejected;
  if (!r.from && fates.front() != fate::open) release_device(r.messages.front());
  for (const auto& one : result.rejected) give_up(r.messages[one.index], one.code, one.reason, now);
  if (const auto sent = static_cast<size_t>(std::ranges::count(fates, fate::sent)); sent > 0)
    on_accepted(r, sent, now);
  else if (!result.rejected.empty())
    note_refusals(result.rejected.size(), result.rejected.back().reason, now);
  counters_.expired += result.expired.size();
  std::vector<message_ref> open;
  for (size_t i = 0; i < fates.size(); ++i) {
    if (fates[i] == fate::open) open.push_back(r.messages[i]);
    if (fates[i] == fate::sent || fates[i] == fate::expired) finish(r.messages[i]);
  }
  r.messages = std::move(open);
  return r.messages.size() < fates.size();
}

void outbound_core::on_accepted(const request& r, size_t count, instant now) {
  counters_.sent += count;
  sent_.messages.add(count, now.at);
  const int64_t took_ms = std::max<int64_t>(0, now.ms - backlog_.stored_ms(r.messages.front()));
  sent_.times->add(static_cast<uint64_t>(took_ms) * 1'000'000);
  postponed_.note_confirmation(now.at - r.started);
  queue_.refusals = queue_.suspects = queue_.probes = 0;
  if (r.from) lanes::accepted(*r.from);
  if (r.tried.errors > 0) {
    queue_.tolerance.accepted_after(r.tried.errors, now.at,
                                    tolerance_lasts_backoffs * retry_max(options_.rule));
    // The search for a bad message has ended at a good one.
    if (r.messages.size() == 1) lanes_.lift_limits();
  }
  // Twice the size would still need only half of the time that was too long.
  if (count >= queue_.batch_max &&
      ((now.at - r.started) * 4 <= queue_.timeout || now.at >= queue_.grow_at)) {
    queue_.batch_max *= 2;
    queue_.grow_at = now.at + larger_batch_every;
  }
  if (queue_.replicas.active()) return;  // only the probe tells that the broker is back
  // When the queue was away and is back, the waiting requests go at once. When it has taken other
  // requests all the time, the waiting ones were refused for a reason of their own: they keep
  // waiting.
  if (queue_.now != health::running && now.at - queue_.down_since > std::chrono::seconds(1)) {
    for (auto& [id, other] : requests_) {
      if (other.waiting) other.due = now.at;
    }
  }
  queue_.now = health::running;
}

void outbound_core::note_refusals(size_t count, const std::string& reason, instant now) {
  queue_.refusals += count;
  const bool all =
      options_.limits.refusals_max > 0 && queue_.refusals >= options_.limits.refusals_max;
  queue_.now = all ? health::misconfigured : health::running;
  if (all) note_error("the backend rejects every message: " + reason, now);
}

// The first request that is unreplicated becomes the probe. No message is at fault, so nothing is
// split, set aside or given up.
void outbound_core::await_replicas(uint64_t id, const queue_result& result, instant now) {
  request& r = requests_.at(id);
  if (queue_.now == health::running) queue_.down_since = now.at;
  queue_.now = result.what == outcome::misconfigured ? health::misconfigured : health::retrying;
  r.waiting = true;
  r.due = now.at;
  r.tried.error = result.error;
  if (++r.tried.failures == 1) r.tried.sent_at_first = counters_.sent;
  if (!queue_.replicas.active()) {
    // A slow replica confirms each probe, and would then fail the same batches for ever.
    const bool only_probe_passed =
        r.sent_at_start == queue_.sent_with_probe && counters_.sent == queue_.sent_with_probe;
    if (only_probe_passed && r.messages.size() > 1) halve_batches(r, now);
    queue_.replicas.begin(id);
  }
  if (queue_.replicas.is_probe(id)) queue_.replicas.probe_failed(options_.rule, result, now.at);
  if (r.skips) return skip_first(id, now);
  if (queue_.replicas.is_probe(id) || r.messages.size() == 1) return;
  put_back(r.messages);
  end_request(id, now);
}

void outbound_core::halve_batches(const request& too_slow, instant now) {
  queue_.batch_max =
      std::min(queue_.batch_max, static_cast<uint32_t>(too_slow.messages.size() / 2));
  queue_.timeout =
      std::max<time_point::duration>(now.at - too_slow.started, std::chrono::seconds(1));
  queue_.grow_at = now.at + larger_batch_every;
}

void outbound_core::on_retry(uint64_t id, const queue_result& result, instant now) {
  request& r = requests_.at(id);
  const bool misconfigured = result.what == outcome::misconfigured;
  if (queue_.now == health::running) queue_.down_since = now.at;
  queue_.now = misconfigured ? health::misconfigured : health::retrying;
  r.waiting = true;
  r.tried.error = result.error;
  if (++r.tried.failures == 1) r.tried.sent_at_first = counters_.sent;
  const auto wait =
      misconfigured ? retry_max(options_.rule) : retry_wait(options_.rule, r.tried.failures);
  r.due = now.at + std::max(wait, result.retry_after);
  if (r.skips) return skip_first(id, now);
  // Without an answer, or with a request to wait, nothing points to a message.
  const bool is_answered = result.code != 0 && !misconfigured && result.retry_after.count() == 0;
  const bool is_error = is_answered || result.retry_after.count() > 0;
  if (is_error) ++r.tried.errors;
  const bool is_tolerated = is_error && r.tried.errors <= queue_.tolerance.errors(now.at);
  const bool gives_place =
      !is_tolerated && r.tried.failures >= failures_with_place_max &&
      (counters_.sent > r.tried.sent_at_first ||
       (now.at >= queue_.give_place_at && now.at - queue_.down_since >= place_given_every));
  if (gives_place) queue_.give_place_at = now.at + place_given_every;
  if (r.messages.size() == 1) {
    r.steps_aside = gives_place && options_.limits.order != message_queue::ordering::total;
    return on_single_failure(id, result, now);
  }
  if (result.timed_out && result.retry_after.count() == 0) {
    halve_batches(r, now);
    put_back(r.messages);
    r.from->failures = r.tried.failures;
    return end_request(id, now);
  }
  if (gives_place || (is_answered && !is_tolerated && r.tried.failures >= failures_before_split))
    split(id, r.tried.failures, now);
}

void outbound_core::on_single_failure(uint64_t id, const queue_result& result, instant now) {
  request& r = requests_.at(id);
  attempts& tried = r.tried;
  const bool others_passed =
      r.sent_at_start > tried.sent_at_last || result.accepted_at_start > tried.accepted_at_last;
  if (result.suspect && (tried.strikes == 0 || others_passed)) ++tried.strikes;
  tried.sent_at_last = counters_.sent;
  tried.accepted_at_last = result.accepted_at_end;
  if (result.suspect && tried.strikes >= strikes_max &&
      tried.strikes > queue_.tolerance.errors(now.at)) {
    if (!r.from) release_device(r.messages.front());
    give_up(r.messages.front(), result.code,
            result.error + "; it failed alone " + std::to_string(tried.strikes) +
                " times while other messages were accepted",
            now);
    queue_.now = health::running;
    return end_request(id, now);
  }
  if (result.suspect)
    r.due = now.at + std::max(retry_wait(options_.rule, tried.strikes), result.retry_after);
  if (!r.from || (r.steps_aside && !result.suspect)) return step_aside(id, r.due, now);
  if (!result.suspect) return;
  // It keeps its place for a moment, or an endpoint that fails everything would be flooded.
  const auto step = static_cast<uint32_t>(queue_.suspects++ / suspects_per_backoff_step);
  r.steps_aside = true;
  r.due = now.at + std::max(retry_wait(options_.rule, step + 1), result.retry_after);
}

// The halves inherit `failures`, so that each is split again at its first failure.
void outbound_core::split(uint64_t id, uint32_t failures, instant now) {
  const request& r = requests_.at(id);
  device_message m;
  size_t bytes = 0;
  for (const auto& ref : r.messages) bytes += backlog_.read_message(ref, m);
  lanes_.give_back(*r.from, r.messages, bytes);
  r.from->failures = std::min(failures, failures_with_place_max);
  end_request(id, now);
}

void outbound_core::step_aside(uint64_t id, time_point due, instant now) {
  request& r = requests_.at(id);
  if (options_.keeps_order()) {
    device_message m;
    backlog_.read_message(r.messages.front(), m);
    aside_.hold(m.client_id);
  }
  aside_.add({r.messages.front(), std::move(r.tried), due});
  end_request(id, now);
}

bool outbound_core::skip(instant now) {
  const set_aside::message* aside = aside_.oldest();
  const message_ref* oldest = aside ? &aside->ref : nullptr;
  uint64_t of = 0;
  for (const auto& [id, r] : requests_)
    if (r.tried.failures > 0 && (!oldest || r.messages.front().is_before(*oldest))) {
      oldest = &r.messages.front();
      of = id;
    }
  if (!oldest) return false;
  if (of == 0) {
    const auto m = aside_.take_oldest();
    release_device(m.ref);
    give_up(m.ref, 0, "skipped by an operator after: " + m.tried.error, now);
    queue_.now = health::running;
  } else if (requests_.at(of).waiting) {
    skip_first(of, now);
  } else {
    requests_.at(of).skips = true;
  }
  wake(now);
  return true;
}

void outbound_core::skip_first(uint64_t id, instant now) {
  const request& r = requests_.at(id);
  if (!r.from) release_device(r.messages.front());
  give_up(r.messages.front(), 0, "skipped by an operator after: " + r.tried.error, now);
  put_back({r.messages.begin() + 1, r.messages.end()});
  if (r.from) r.from->failures = 0;
  queue_.now = health::running;
  end_request(id, now);
}

// The message is finished when it has been written as a dead letter.
void outbound_core::give_up(const message_ref& m, int code, std::string reason, instant now) {
  note_error("dead letter: " + reason, now);
  letters_.all.push_back({m, code, std::move(reason)});
}

void outbound_core::write_letters(instant now) {
  if (letters_.all.empty() || letters_.writing || now.at < letters_.due) return;
  letters_.writing = true;
  effect::write_dead_letters w;
  device_message m;
  size_t bytes = 0;
  for (const auto& [ref, code, reason] : letters_.all) {
    auto records = backlog_.records_from(ref);
    if (auto size = backlog_.read_message(ref, m); size > 0) records = records.substr(0, size);
    w.letters.push_back({now.ms, code, reason, std::string(records)});
    bytes += records.size();
    if (letters_.full || w.letters.size() == letters_at_once_max ||
        bytes >= letter_bytes_at_once_max)
      break;
  }
  effects_.emplace_back(std::move(w));
}

void outbound_core::dead_letters_written(size_t count, const absl::Status& result, instant now) {
  letters_.writing = false;
  spool_failed_ = !result.ok();
  letters_.full = result.ok() && count == 0;
  if (spool_failed_) {
    note_error(std::string(result.message()), now);
    letters_.due = now.at + retry_max(options_.rule);
  } else if (letters_.full) {
    letters_.due = now.at + look_for_room_every;
  } else {
    counters_.dead_letters += count;
    for (; count > 0; --count, letters_.all.pop_front()) finish(letters_.all.front().ref);
  }
  remove_finished();
  wake(now);
}

}  // namespace dunlin::rules
