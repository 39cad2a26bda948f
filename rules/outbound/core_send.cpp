// The half of outbound_core that faces the message queue: batches, retries, dead letters.
#include <algorithm>
#include <functional>
#include <utility>

#include "rules/outbound/core.hpp"
#include "rules/retry.hpp"

namespace dunlin::rules {
namespace {

uint64_t mix(uint64_t hash, std::string_view bytes) {
  return hash * 0x9E3779B97F4A7C15ull + std::hash<std::string_view>{}(bytes);
}

// A request that has failed so often while others succeed fails for a reason of its own, and gives
// its place to others. If none succeeds, one request does so each minute: perhaps all that have a
// place are of that kind.
constexpr uint32_t failures_with_place_max = 5;
constexpr std::chrono::minutes place_given_every{1};
// RocketMQ has stored the messages, but its replicas have not. After so many tries that is enough:
// each stores another copy.
constexpr uint32_t stored_copies_max = 3;

std::string everything_refused(const std::string& last_reason) {
  return "the backend refuses every message, so the rule keeps them in its spool instead of "
         "making more dead letters: " +
         last_reason;
}

}  // namespace

// Messages with the same key may share a batch. Two different messages may get the same key: the
// batch builder compares them again.
uint64_t outbound_core::lane_key(const device_message& m) const {
  if (options_.limits.order == message_queue::ordering::total) return 0;
  if (options_.in_message_groups()) return mix(1, m.client_id);
  if (options_.rule.order() == proto::Rule::DEVICE)
    return mix(1, m.client_id) % options_.rule.in_flight_max();
  if (options_.in_envelopes() || options_.limits.mixed_properties) return 0;
  auto key = mix(mix(mix(m.qos, m.client_id), m.topic), m.content_type);
  if (m.expiry_s) key = key * 31 + *m.expiry_s + static_cast<uint64_t>(m.born_ms / 1000);
  key = mix(mix(key + m.retain, m.response_topic), m.correlation_data.value_or(""));
  for (const auto& [name, value] : m.user_properties) key = mix(mix(key, name), value);
  return key;
}

void outbound_core::wake(instant now) {
  for (auto& [id, w] : dead_letter_writes_) {
    if (!w.waiting || w.due > now.at) continue;
    w.waiting = false;
    effects_.emplace_back(effect::write_dead_letters{id, w.letters});
  }
  if (stopping_) return;
  if (next_options_) use_next_options(now);
  if (sending()) {
    for (auto& [id, r] : requests_) {
      if (r.waiting && r.due <= now.at && (!r.aside || has_place())) send_again(id, r, now);
    }
    send_ready(now);
  }
  read_ahead(now);
}

std::chrono::steady_clock::time_point outbound_core::due() const {
  auto when = time_point::max();
  for (const auto& [id, w] : dead_letter_writes_) {
    if (w.waiting) when = std::min(when, w.due);
  }
  if (stopping_) return when;
  when = std::min(when, backlog_.due());
  if (!sending()) return when;
  for (const auto& [id, r] : requests_) {
    if (r.waiting && (!r.aside || has_place())) when = std::min(when, r.due);
  }
  if (has_place()) when = std::min(when, lanes_.due());
  return when;
}

bool outbound_core::sending() const {
  return !next_options_ && (options_.removed || !options_.rule.paused());
}

void outbound_core::send_ready(instant now) {
  while (has_place()) {
    auto* l = lanes_.next(now.at);
    if (!l) break;
    send_from(*l, now);
  }
  remove_finished();
}

// Sends one batch from the lane, or none when all messages that it looks at are expired or refused.
void outbound_core::send_from(lane& l, instant now) {
  batch_builder builder(options_, now.ms);
  request r;
  r.from = &l;
  r.built_ms = now.ms;
  auto messages_max = lanes_.batch_max(l);
  uint32_t taken = 0;
  device_message m;
  for (; !l.messages.empty() && builder.count() < messages_max; ++taken) {
    auto ref = l.messages.front();
    auto size = backlog_.read_message(ref, m);
    bool over = options_.kind == record_kind::message && expired(m.expiry_s, m.born_ms, now.ms);
    auto result = over ? batch_builder::refused : builder.add(m, backlog_.number_of(ref), size);
    if (result == batch_builder::full) break;
    l.messages.pop_front();
    l.bytes -= std::min(l.bytes, size);
    if (over) {
      ++counters_.expired;
      finish(ref);
    } else if (result == batch_builder::refused) {
      give_up({ref}, 0, builder.reason(), now);
    } else {
      r.messages.push_back(ref);
      r.bytes += size;
    }
  }
  if (!r.messages.empty()) {
    ++l.in_flight;
    counters_.omitted_properties += builder.omitted_properties();
    effects_.emplace_back(effect::send_batch{next_id_, builder.finish()});
    requests_.emplace(next_id_++, std::move(r));
  }
  lanes_.taken(l, taken, now.at);
}

// Sends the same batch: the builder gets the same messages and the same time.
void outbound_core::send_again(uint64_t id, request& r, instant now) {
  batch_builder builder(options_, r.built_ms);
  device_message m;
  for (const auto& ref : r.messages) {
    auto size = backlog_.read_message(ref, m);
    builder.add(m, backlog_.number_of(ref), size);
  }
  r.waiting = false;
  queue_.aside -= std::exchange(r.aside, false);
  effects_.emplace_back(effect::send_batch{id, builder.finish()});
}

void outbound_core::batch_sent(uint64_t id, const queue_result& result, instant now) {
  auto at = requests_.find(id);
  if (at == requests_.end()) return;
  if (result.what != outcome::ok) note_error(result.error, now);
  const bool enough = result.stored && (options_.rule.acknowledge() == proto::Rule::STORED ||
                                        at->second.failures + 1 >= stored_copies_max);
  if (!enough && (result.what == outcome::retry || result.what == outcome::misconfigured)) {
    on_retry(at->second, result, now);
  } else if (result.what == outcome::refused && at->second.messages.size() == 1 &&
             refuses_everything()) {
    note_error(everything_refused(result.error), now);
    on_retry(at->second, {outcome::misconfigured, result.code, {}}, now);
  } else {
    auto r = std::move(at->second);
    requests_.erase(at);
    if (enough || result.what == outcome::ok) {
      take_out_rejected(r, result.rejected, now);
      on_sent(std::move(r), now);
    } else {
      on_refused(std::move(r), result, now);
    }
  }
  wake(now);
}

void outbound_core::take_out_rejected(request& r, const std::vector<rejection>& all, instant now) {
  if (all.empty()) return;
  std::vector<bool> rejected(r.messages.size());
  for (const auto& one : all) {
    rejected.at(one.index) = true;
    give_up({r.messages[one.index]}, one.code, one.reason, now);
  }
  std::vector<message_ref> sent;
  for (size_t i = 0; i < rejected.size(); ++i)
    if (!rejected[i]) sent.push_back(r.messages[i]);
  r.messages = std::move(sent);
}

void outbound_core::on_sent(request r, instant now) {
  counters_.sent += r.messages.size();
  if (!r.messages.empty()) {
    queue_.refusals = 0;
    sent_.messages.add(r.messages.size(), now.at);
    const int64_t took_ms = std::max<int64_t>(0, now.ms - backlog_.stored_ms(r.messages.front()));
    sent_.times->add(static_cast<uint64_t>(took_ms) * 1'000'000);
  }
  for (const auto& m : r.messages) finish(m);
  lanes_.answered(*r.from, now.at);
  remove_finished();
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

void outbound_core::on_retry(request& r, const queue_result& result, instant now) {
  const bool misconfigured = result.what == outcome::misconfigured;
  if (queue_.now == health::running) queue_.down_since = now.at;
  queue_.now = misconfigured ? health::misconfigured : health::retrying;
  r.waiting = true;
  if (++r.failures == 1) r.sent_before = counters_.sent;
  auto wait = misconfigured ? retry_max(options_.rule) : retry_wait(options_.rule, r.failures);
  if (r.failures >= failures_with_place_max &&
      (counters_.sent > r.sent_before || now.at >= queue_.give_place_at)) {
    r.aside = true;
    queue_.give_place_at = now.at + place_given_every;
    wait = std::max<std::chrono::milliseconds>(wait, std::chrono::seconds(++queue_.aside));
  }
  r.due = now.at + std::max(wait, result.retry_after);
}

bool outbound_core::refuses_everything() const {
  return options_.limits.refusals_max > 0 && queue_.refusals >= options_.limits.refusals_max;
}

void outbound_core::on_refused(request r, const queue_result& result, instant now) {
  queue_.now = health::running;
  if (r.messages.size() > 1) {
    lanes_.give_back(*r.from, r.messages, r.bytes);
  } else {
    ++queue_.refusals;
    give_up(std::move(r.messages), result.code, result.error, now);
  }
  lanes_.answered(*r.from, now.at);
}

// Writes the messages as dead letters. They are finished when that has succeeded.
void outbound_core::give_up(std::vector<message_ref> messages, int code, const std::string& reason,
                            instant now) {
  dead_letter_write w;
  device_message m;
  for (const auto& ref : messages) {
    auto records = backlog_.records_from(ref);
    if (auto size = backlog_.read_message(ref, m); size > 0) records = records.substr(0, size);
    w.letters.push_back({now.ms, code, reason, std::string(records)});
  }
  w.messages = std::move(messages);
  note_error("dead letter: " + reason, now);
  effects_.emplace_back(effect::write_dead_letters{next_id_, w.letters});
  dead_letter_writes_.emplace(next_id_++, std::move(w));
}

void outbound_core::dead_letters_written(uint64_t id, const absl::Status& result, instant now) {
  auto at = dead_letter_writes_.find(id);
  if (at == dead_letter_writes_.end()) return;
  spool_failed_ = !result.ok();
  if (spool_failed_) {
    note_error(std::string(result.message()), now);
    at->second.waiting = true;
    at->second.due = now.at + retry_max(options_.rule);
  } else {
    counters_.dead_letters += at->second.messages.size();
    for (const auto& m : at->second.messages) finish(m);
    dead_letter_writes_.erase(at);
  }
  wake(now);
  remove_finished();
}

}  // namespace dunlin::rules
