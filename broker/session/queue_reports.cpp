// What a session with a long queue reports to its gate (routing/admission/gate_listing.hpp).
#include <algorithm>
#include <string>
#include <utility>

#include "broker/session/client_host.hpp"
#include "broker/session/queue_watch.hpp"
#include "broker/session/shared_return.hpp"

namespace dunlin {

// QoS 0 messages pass the queue, so its rate alone does not limit the output.
bool deliveries::is_flooded() const {
  const net::connection* c = session_.connection();
  if (!c || c->unsent() <= 2 * output_max()) return false;
  const amount now = queued();
  return c->unsent() > 2 * (output_max() + now.bytes / std::max<uint64_t>(now.messages, 1));
}

deliveries::amount deliveries::length() const {
  return queued() += {watch_->waiting.size(), watch_->waiting_bytes};
}

void deliveries::begin_gate() {
  net::reactor& home = session_.home();
  pacing& p =
      watch_->paced.emplace(*this, session_.node().admission, session_.status(),
                            core::queue_gate::sample{home.now_ms(), length() - base(), capacity()});
  p.acknowledged = acknowledged_so_far();
  report_interests();
  home.timers().set(p.timer, home.now_ms() + 1);
}

void deliveries::report_interests() {
  const auto& all = session_.state().subscriptions();
  size_t hash = 0;
  for (const auto& [filter, s] : all)
    hash += core::text_hash{}(filter) + (s.options.no_local ? 1 : 0);
  if (std::exchange(watch_->paced->subscriptions, hash) == hash) return;
  gate_interests i{.gets_p2p = true};
  for (const auto& [filter, s] : all)
    i.filters.push_back({std::string(filter.view()), s.options.no_local});
  gate()->set_interests(std::move(i));
}

void deliveries::report_to_gate() {
  // A service that stands for so long may be in a cycle, which only its own PUBACKs can move.
  constexpr uint64_t cycle_after_ms = 2000;
  const uint64_t now_ms = session_.home().now_ms(),
                 sent = session_.state().to_client.end_sequence();
  pacing& p = *watch_->paced;
  const bool stands = std::exchange(p.sent, sent) == sent;
  if (!stands) p.sent_ms = now_ms;
  amount whole = length(), now = whole - base(), most = capacity();
  const bool is_of_output =
      watch_->output_needs_gate && session_.connection() && !now.exceeds(core::low_mark(most));
  if (is_of_output) {  // as a queue whose low mark is the limit of the output
    whole.bytes = now.bytes = session_.connection()->unsent();
    most.bytes = 4 * output_max();
  }
  if (std::exchange(p.is_of_output, is_of_output) != is_of_output) p.undrained = whole;
  const core::queue_gate::sample s{
      .now_ms = now_ms,
      .length = now,
      .capacity = most,
      .drained = std::exchange(p.undrained, whole) - whole,
      .is_away = !session_.connection(),
      .stands = stands && !is_of_output,
      .may_overflow = watch_->pace.is_excused() && now_ms >= p.sent_ms + cycle_after_ms,
      .is_closed = !is_of_output && is_flooded()};
  const uint64_t before = std::exchange(p.acknowledged, acknowledged_so_far());
  p.absence.update(s, p.acknowledged - std::min(p.acknowledged, before));
  p.gate.report(s);
  session_.status().lacks_room.store(s.is_closed || now.exceeds(most) || has_waiting());
}

// While the base rises, the gate slows nobody. It stays in case the store runs out of room.
bool deliveries::may_pace_offline() const {
  const node_context& n = session_.node();
  const core::receiver_absence& absence = watch_->paced->absence;
  const bool is_needed = length().exceeds(core::low_mark(capacity())) ||
                         gate()->status().is_slowing || absence.is_resumed();
  return is_needed && session_.state().expiry_s() > 0 && may_set_pace() && !n.draining.load() &&
         absence.keeps_gate(n.limits().receiver_stall_ms());
}

void deliveries::resume_pacing() {
  begin_base();
  watch();
  enter(core::flow_state::paced_offline);
  watch_->paced->absence.resume();
}

// An orderly stop ends all gates, and the next start needs to know which there were.
void deliveries::store_sets_rate(bool sets_rate) {
  receiver_status& status = session_.status();
  if (status.sets_rate == sets_rate || session_.node().draining.load()) return;
  status.sets_rate = sets_rate;
  if (status.is_stored()) session_.storage().head_changed(session_);
}

void deliveries::end_offline_pacing() {
  if (session_.connection() || !watch_) return;
  const bool had_waiting = has_waiting();
  enter(core::flow_state::free);
  admit_waiting();
  if (had_waiting) announce_absence(session_);  // they may belong to a group that it has left
  watch_.reset();
}

// In every tick of the wheel.
void deliveries::on_pacing_timer() {
  net::reactor& home = session_.home();
  home.timers().set(watch_->paced->timer, home.now_ms() + 1);
  report_interests();
  update_flow();
  if (!session_.connection() && !may_pace_offline()) end_offline_pacing();
  if (session_.connection() && gate())
    store_sets_rate(gate()->status().is_slowing && watch_->paced->absence.may_stop_publishers());
  session_.end_call();
}

}  // namespace dunlin
