#include "rules/outbound/adopted_spools.hpp"

#include <algorithm>

namespace dunlin::rules {
namespace {

void add_counters(const rule_status& from, rule_status& to) {
  to.sent += from.sent;
  to.dead_letters += from.dead_letters;
  to.expired += from.expired;
  to.damaged += from.damaged;
  to.omitted_properties += from.omitted_properties;
  if (from.last_error_ms <= to.last_error_ms) return;
  to.last_error = from.last_error;
  to.last_error_ms = from.last_error_ms;
}

void add_backlog(uint64_t messages, uint64_t bytes, int64_t age_ms, rule_status& to) {
  to.lag += messages;
  to.spool_bytes += bytes;
  to.oldest_ms = std::max(to.oldest_ms, age_ms);
}

}  // namespace

void adopted_spools::adopt(const spool_state& state) {
  waiting_.push_back(state);
  start_waiting();
}

void adopted_spools::start_waiting() {
  for (; !stopping_ && !waiting_.empty() && draining_.size() < draining_max; waiting_.pop_front()) {
    config_.state = waiting_.front();
    ++config_.adoption;
    config_.held = true;  // until take_turns()
    draining_.try_emplace(config_.adoption, self_, config_);
  }
}

void adopted_spools::handle(const progress& p) {
  const auto at = draining_.find(p.adoption);
  if (at == draining_.end()) return;  // a timer of one that has ended
  at->second.handle(p);
  const rule_status now = at->second.status();
  if (now.lag > 0) return;
  add_counters(now, drained_);
  draining_.erase(at);
  start_waiting();
}

void adopted_spools::change(const change_rule& c) {
  config_.options.rule = c.rule;
  config_.options.removed = c.removed;
  config_.options.limits = c.queue->limits();
  config_.queue = c.queue;
  for (auto& [number, d] : draining_) d.change(c);
}

bool adopted_spools::take_turns() {
  if (draining_.empty()) return false;
  const outbound_options& o = config_.options;
  const bool in_turns = o.keeps_order() || o.rule.messages_per_second_max() > 0;
  bool busy = false;
  for (auto& [number, d] : draining_) {
    d.hold(busy);
    busy = busy || (in_turns && d.has_more_to_send());
  }
  return busy;
}

bool adopted_spools::skip() {
  return std::ranges::any_of(draining_, [](auto& d) { return d.second.skip(); });
}

void adopted_spools::stop() {
  stopping_ = true;
  for (auto& [number, d] : draining_) d.stop();
}

bool adopted_spools::done() const {
  return std::ranges::all_of(draining_, [](const auto& d) { return d.second.done(); });
}

rule_status adopted_spools::added_to(rule_status own) {
  add_counters(drained_, own);
  for (auto& [number, d] : draining_) {
    const rule_status s = d.status();
    add_counters(s, own);
    add_backlog(s.lag, s.spool_bytes, s.oldest_ms, own);
    own.rate += s.rate;
    if (own.state == "running" || own.state == "removed" || own.state == "draining")
      own.state = s.state;
  }
  for (const spool_state& s : waiting_)
    add_backlog(s.messages, s.bytes, config_.wall_ms() - s.oldest_ms, own);
  return own;
}

}  // namespace dunlin::rules
