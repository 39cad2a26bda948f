#include "broker/routing/admission/rule_gate.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "rules/definition.hpp"

namespace dunlin {
namespace {

// A spool counts as full a little early, so that 3.x publishers wait before any is refused.
uint64_t room_of_spool(const proto::Rule& rule, const rules::rule_load& load) {
  constexpr uint64_t margin_max = 1 << 20;
  const uint64_t most = rule.spool_bytes_max() - std::min(rule.spool_bytes_max() / 16, margin_max);
  return load.is_short_of_space ? 0 : most - std::min(most, load.bytes);
}

gate_interests interests_of_rule(const proto::Rule& rule) {
  gate_interests i{.condition = rules::condition_of(rule)};
  for (std::string& filter : rules::filters_of(rule))
    if (!rules::is_receipt_filter(filter)) i.filters.push_back({std::move(filter)});
  return i;
}

}  // namespace

bool rule_gate::stage::update(uint64_t now_ms, uint64_t messages, uint64_t passed,
                              uint64_t within_ms) {
  if (messages == 0 || passed >= marked_) {
    marked_ = passed + messages;
    marked_ms_ = now_ms;
  }
  return now_ms >= marked_ms_ + within_ms;
}

// A backend may queue the requests that it has taken, and publishers must not time out meanwhile.
uint64_t rule_gate::confirmation_ms() const {
  return std::clamp<uint64_t>(node_.shared_limits()->rule_timeout_ms() / 4, 250, 3000);
}

bool rule_gate::is_overdue(const proto::Rule& rule, const rules::rule_load& load) {
  constexpr uint64_t sending_ms = 1000;
  if (rule.acknowledge() != proto::Rule::DELIVERED) return false;
  const uint64_t sent = load.finished + load.messages - load.unsent;
  const bool is_unsent =
      sending_.update(load.now_ms, load.unsent, sent, sending_ms + rule.linger_ms());
  return confirming_.update(load.now_ms, load.messages, load.finished,
                            confirmation_ms() + rule.linger_ms()) ||
         is_unsent;
}

// Describes the rule as a queue whose low mark is where the rule should be.
core::queue_gate::sample rule_gate::measure(const proto::Rule& rule, const rules::rule_load& load) {
  constexpr uint64_t unlimited = uint64_t{1} << 40;
  constexpr double recent_ms = 125;
  const uint64_t finished = load.finished - std::min(load.finished, reported_.finished);
  const auto passed_ms = static_cast<double>(load.now_ms - reported_.now_ms);
  const auto add = [&](double& sum, double window_ms) {
    sum = sum * std::exp(-passed_ms / window_ms) + static_cast<double>(finished);
  };
  add(recent_, recent_ms + rule.linger_ms());
  add(confirmed_, static_cast<double>(confirmation_ms() + rule.linger_ms()));
  core::queue_gate::sample s{
      .capacity = {unlimited, unlimited},
      .drained = {finished, finished * reported_.bytes / std::max<uint64_t>(reported_.messages, 1)},
      .gets_loans = false};
  reported_ = load;
  if (rule.acknowledge() == proto::Rule::DELIVERED) {
    // Neither mark is below what its next round of requests can take.
    const double round = rule.in_flight_max(), low = std::max(recent_, round);
    // 1 at the low mark. The queue is full at twice as many messages.
    const double unconfirmed = static_cast<double>(load.messages) / std::max(confirmed_, 2 * round);
    s.capacity.messages = static_cast<uint64_t>(4 * low);
    s.length.messages =
        std::max(load.unsent, static_cast<uint64_t>(low * std::pow(std::min(unconfirmed, 3.0), 2)));
  }
  // Never full, or QoS 0 messages could take all room.
  constexpr uint64_t low_bytes = 1 << 20;
  const uint64_t room = room_of_spool(rule, load);
  s.capacity.bytes = 4 * low_bytes;
  s.length.bytes = room == 0 ? 2 * low_bytes : low_bytes - std::min(room, low_bytes);
  return s;
}

bool rule_gate::observe(const proto::Rule& rule, const rules::rule_load& load) {
  constexpr uint64_t interval_ms = 32;
  if (rule.when_blocked() != proto::Rule::WAIT || load.has_ended) {
    gate_.reset();
    return false;
  }
  const bool is_full = room_of_spool(rule, load) == 0;
  const bool is_delivered = rule.acknowledge() == proto::Rule::DELIVERED;
  const bool is_blocked = is_overdue(rule, load) || is_full;
  if (gate_ && !is_blocked && !gate_->status().is_slowing) gate_.reset();
  if (!gate_ && !is_blocked) {
    measure(rule, load);
    return is_delivered && load.messages > 0;
  }
  const bool is_new = !gate_, is_due = load.now_ms >= reported_.now_ms + interval_ms;
  if (is_new)
    gate_.emplace(node_.admission, gate_listing::receiver{rule.id(), true}, measure(rule, load));
  else if (is_due || load.finished != reported_.finished)
    gate_->report(measure(rule, load));
  gate_->status().holds_mqtt5 = is_delivered && !is_full;
  if (!is_new && load.changes == changes_) return true;
  changes_ = load.changes;
  gate_->set_interests(interests_of_rule(rule));
  return true;
}

}  // namespace dunlin
