// The part of outbound_core that sends batches to the message queue.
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
  write_next_round(now);
  if (!stopping_) {
    if (next_options_) use_next_options(now);
    if (sending()) send_due(now);
    remove_finished();
    read_ahead(now);
  }
  write_postponed(now);
  write_letters(now);
}

std::chrono::steady_clock::time_point outbound_core::due() const {
  auto when = letters_.all.empty() || letters_.writing ? time_point::max() : letters_.due;
  if (stopping_) return when;
  when = std::min({when, backlog_.due(), next_round_.due, postponed_.due()});
  if (!sending()) return when;
  auto send_at = time_point::max();
  for (const auto& [id, r] : requests_)
    if (r.waiting && queue_.replicas.allows(id)) send_at = std::min(send_at, r.due);
  if (has_place()) send_at = std::min({send_at, lanes_.due(), aside_.due(counters_.sent)});
  return std::min(when, std::max(send_at, next_send()));
}

bool outbound_core::sending() const {
  return !next_options_ && !held_ && (options_.removed || !options_.rule.paused());
}

// An expiry of 0 means "only at once", for which a second has to do.
bool outbound_core::has_expired(const device_message& m, instant now) const {
  return options_.kind == record_kind::message && m.expiry_s &&
         expired(std::max(*m.expiry_s, 1u), m.born_ms, now.ms);
}

void outbound_core::send_due(instant now) {
  for (auto next = requests_.begin(); next != requests_.end() && now.at >= next_send();) {
    const auto& [id, r] = *next++;
    if (!r.waiting || r.due > now.at || !queue_.replicas.allows(id)) continue;
    r.steps_aside ? step_aside(id, now.at, now) : send_again(id, now);
  }
  // Messages that were set aside take at most half of the places from the others.
  auto retried =
      static_cast<size_t>(aside_.empty() ? 0 : std::ranges::count_if(requests_, [](const auto& r) {
        return !r.second.from;
      }));
  while (has_place() && now.at >= next_send()) {
    const bool is_due = now.at >= aside_.due(counters_.sent);
    lane* l = is_due && retried * 2 < options_.rule.in_flight_max() ? nullptr : lanes_.next(now.at);
    if (l) {
      send_from(*l, now);
    } else if (is_due) {
      auto m = aside_.take_next(now.at + retry_wait(options_.rule, ++queue_.probes));
      request& r = requests_[next_id_];
      r.messages = {m.ref};
      r.tried = std::move(m.tried);
      r.built_ms = now.ms;
      ++retried;
      send_again(next_id_++, now);
    } else {
      break;
    }
  }
}

// Sends one batch from the lane, or none when all messages that it looks at are expired, refused
// or of a device that has to wait.
void outbound_core::send_from(lane& l, instant now) {
  batch_builder builder(options_, now.ms);
  request r;
  r.from = &l;
  r.built_ms = now.ms;
  r.tried.failures = l.failures;
  r.tried.sent_at_first = r.tried.sent_at_last = counters_.sent;
  const uint32_t messages_max =
      queue_.replicas.active()
          ? 1
          : std::min({lanes_.batch_max(l), queue_.batch_max, pacer::batch_max(options_.rule)});
  uint32_t taken = 0;
  device_message m;
  for (; !l.messages.empty() && builder.count() < messages_max; ++taken) {
    const auto ref = l.messages.front();
    const auto size = backlog_.read_message(ref, m);
    if (has_expired(m, now)) {
      ++counters_.expired;
      finish(ref);
    } else if (!aside_.keep(m.client_id, ref, size)) {
      const auto result = builder.add(m, backlog_.number_of(ref), size);
      if (result == batch_builder::full) break;
      if (result == batch_builder::refused)
        give_up(ref, 0, builder.reason(), now);
      else
        r.messages.push_back(ref);
    }
    l.messages.pop_front();
    l.bytes -= std::min(l.bytes, size);
  }
  if (!r.messages.empty()) {
    ++l.in_flight;
    counters_.omitted_properties += builder.omitted_properties();
    const uint64_t id = next_id_++;
    send(id, requests_.emplace(id, std::move(r)).first->second, builder, now);
  }
  lanes_.taken(l, taken, now.at);
}

// Sends the same batch, unless it has messages with an expiry: those that have expired are left
// out, and the others say how much time they have now. A probe keeps only its first message.
void outbound_core::send_again(uint64_t id, instant now) {
  request& r = requests_.at(id);
  device_message m;
  std::erase_if(r.messages, [&](const message_ref& ref) {
    backlog_.read_message(ref, m);
    if (m.expiry_s) r.built_ms = now.ms;
    if (!has_expired(m, now)) return false;
    ++counters_.expired;
    if (!r.from) release_device(ref);
    finish(ref);
    return true;
  });
  if (r.messages.empty()) return end_request(id, now);
  batch_builder builder(options_, r.built_ms);
  auto rest = r.messages.begin();
  for (const auto end = queue_.replicas.active() ? rest + 1 : r.messages.end(); rest != end;
       ++rest) {
    const auto size = backlog_.read_message(*rest, m);
    if (builder.add(m, backlog_.number_of(*rest), size) != batch_builder::added) break;
  }
  if (!r.from && builder.count() == 0) release_device(*rest);
  put_back({rest, r.messages.end()});  // their remaining times may differ now
  r.messages.erase(rest, r.messages.end());
  r.messages.empty() ? end_request(id, now) : send(id, r, builder, now);
}

void outbound_core::send(uint64_t id, request& r, batch_builder& b, instant now) {
  r.waiting = false;
  queue_.replicas.sent(id);
  r.started = now.at;
  r.sent_at_start = counters_.sent;
  pace_.add(options_.rule, r.messages.size(), now.at);
  effects_.emplace_back(effect::send_batch{id, b.finish()});
}

// The messages are of one lane.
void outbound_core::put_back(const std::vector<message_ref>& messages) {
  if (messages.empty()) return;
  device_message m;
  size_t bytes = 0;
  for (const auto& ref : messages) bytes += backlog_.read_message(ref, m);
  lanes_.put_back(lane_key(m), messages, bytes);
}

void outbound_core::end_request(uint64_t id, instant now) {
  lane* from = requests_.extract(id).mapped().from;
  if (from) lanes_.answered(*from, now.at);
  queue_.replicas.request_ended(id);
}

// Must precede finish(), which may free the record.
void outbound_core::release_device(const message_ref& set_aside) {
  device_message m;
  backlog_.read_message(set_aside, m);
  const auto held = aside_.release(m.client_id);
  lanes_.put_back(lane_key(m), held.messages, held.bytes);
}

}  // namespace dunlin::rules
