#include "broker/routing/admission/rule_gate.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "rules/definition.hpp"
#include "rules/errors.hpp"

namespace dunlin {
namespace {

bool waits_for_confirmations(const proto::Rule& rule) {
  return rule.acknowledge() == proto::Rule::DELIVERED && rule.when_blocked() == proto::Rule::WAIT;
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
  if (!waits_for_confirmations(rule)) return false;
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
      .allows_overdraft = false};
  reported_ = load;
  if (waits_for_confirmations(rule)) {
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
  s.capacity.bytes = 4 * low_bytes;
  s.length.bytes = load.room == 0 ? 2 * low_bytes : low_bytes - std::min(load.room, low_bytes);
  return s;
}

void rule_gate::show_blocked(const proto::Rule& rule, bool is_blocked) {
  if (gate_) {
    gate_->status().is_blocked = is_blocked;
    refused_ += gate_->status().refused.exchange(0);
  }
  if (is_blocked && !refusals_) refusals_.emplace(rule.id());
  if (refusals_) refusals_->note(is_blocked ? rules::name(rules::ec::spool_full) : "");
  if (!is_blocked) refusals_.reset();
}

bool rule_gate::observe(const proto::Rule& rule, const rules::rule_load& load) {
  constexpr uint64_t interval_ms = 32;
  const bool is_full = load.room == 0 && !load.has_ended;
  const bool is_needed = is_overdue(rule, load) || is_full;
  if (!is_full) show_blocked(rule, false);
  const bool may_hold = rule.when_blocked() != proto::Rule::DROP && !load.has_ended;
  if (gate_ && !is_full && (!may_hold || (!is_needed && !gate_->status().is_slowing)))
    gate_.reset();
  if (load.has_ended) return false;
  if (!gate_ && !is_needed) {
    measure(rule, load);
    return waits_for_confirmations(rule) && load.messages > 0;
  }
  const bool is_new = !gate_, is_due = load.now_ms >= reported_.now_ms + interval_ms;
  if (is_new)
    gate_.emplace(node_.admission, gate_listing::receiver{rule.id(), true}, measure(rule, load));
  else if (is_due || load.finished != reported_.finished)
    gate_->report(measure(rule, load));
  gate_->status().holds_mqtt5 = waits_for_confirmations(rule);
  gate_->status().is_bridge = load.is_bridge;
  if (is_full) show_blocked(rule, true);
  if (!is_new && load.changes == changes_) return true;
  changes_ = load.changes;
  gate_->set_interests(interests_of_rule(rule));
  return true;
}

}  // namespace dunlin
