#include "broker/session/subscriber/paused_rules.hpp"

#include <utility>

#include "broker/routing/admission/gate_listing.hpp"
#include "broker/session/subscriber/session_queue.hpp"

namespace dunlin {

paused_rules::paused_rules(client_host& s)
    : session_(s), acknowledged_(acknowledged_so_far(s)), progress_ms_(s.home().now_ms()) {}

void paused_rules::add(const rule_pause& p, const core::amount& cost) {
  if (!p.hold || has_stalled()) return;
  pauses_.push_back(
      {std::make_shared<core::held_rule>(p.hold, cost), p.is_remote, session_.home().now_ms()});
  if (const gate_listing* gate = session_.deliveries().gate()) gate->hold(pauses_.back().rule);
  if (!timer_.armed()) arm();
}

bool paused_rules::has_stalled() {
  const uint64_t now_ms = session_.home().now_ms(), acknowledged = acknowledged_so_far(session_);
  if (std::exchange(acknowledged_, acknowledged) != acknowledged) progress_ms_ = now_ms;
  return now_ms - progress_ms_ >= session_.node().limits().receiver_stall_ms();
}

void paused_rules::arm() {
  constexpr uint64_t look_every_ms = 250;
  session_.home().timers().set(timer_, session_.home().now_ms() + look_every_ms);
}

void paused_rules::look() {
  constexpr uint64_t remote_pause_ms_max = 20'000;  // below inbound_config::inject_timeout
  if (has_stalled()) pauses_.clear();
  std::erase_if(pauses_, [now_ms = session_.home().now_ms()](const pause& p) {
    return p.rule->is_released() || (p.is_remote && now_ms - p.since_ms >= remote_pause_ms_max);
  });
  if (const gate_listing* gate = session_.deliveries().gate())
    for (const pause& p : pauses_) gate->hold(p.rule);
  if (!pauses_.empty()) arm();
}

}  // namespace dunlin
