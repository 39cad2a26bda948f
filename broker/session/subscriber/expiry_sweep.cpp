#include "broker/session/subscriber/expiry_sweep.hpp"

#include <algorithm>

#include "broker/core/sweep_step.hpp"
#include "broker/session/ownership/registry.hpp"
#include "broker/session/subscriber/disk_queue.hpp"

namespace dunlin {

expiry_sweep& expiry_sweep::of(const session_base& s) {
  const registry_actor& local = s.node().registries[s.home().index()];
  return static_cast<registry*>(caf::actor_cast<caf::abstract_actor*>(local))->sweep();
}

void expiry_sweep::watch_queue(session_base& s) {
  const core::outgoing& o = s.state().to_client;
  uint64_t first_ms = mqtt::message::never;
  o.for_each_from(o.end_sequence() - o.first_sequence(), [&](const core::delivery& d, auto, bool) {
    first_ms = std::min(first_ms, d.msg->expires_ms());
    return true;
  });
  watch(s, first_ms);
}

void expiry_sweep::add(session_base& s, uint64_t due_ms) {
  entry& e = sessions_[&s];
  if (due_ms >= e.due_ms) return;
  by_time_.erase({e.due_ms, &s});
  e = {caf::actor_cast<session_actor>(&s), due_ms};
  by_time_.insert({due_ms, &s});
  if (by_time_.begin()->second == &s) home_.timers().set(timer_, due_ms);
}

void expiry_sweep::remove(session_base& s) {
  if (sessions_.empty()) return;
  if (const auto e = sessions_.extract(&s)) by_time_.erase({e.mapped().due_ms, &s});
}

bool expiry_sweep::is_limit_near() const {
  return node_.guard.kept.bytes() > node_.guard.kept.max_bytes() / 2 ||
         node_.storage->is_over_half_full();
}

void expiry_sweep::run() {
  constexpr size_t step_sessions = 128, step_removals = 2048, step_examined = 16'384;
  constexpr int64_t examined_per_ms = 200, urgently_examined_per_ms = 4000, burst_ms = 100;
  const uint64_t now_ms = home_.now_ms();
  const int64_t rate = is_limit_near() ? urgently_examined_per_ms : examined_per_ms;
  const auto elapsed_ms = static_cast<int64_t>(now_ms - std::exchange(credited_ms_, now_ms));
  credit_ = std::min(credit_ + elapsed_ms * rate, burst_ms * rate);
  const auto has_work = [&] {
    return credit_ > 0 && !by_time_.empty() && by_time_.begin()->first <= now_ms;
  };

  core::sweep_step step{.now_ms = now_ms, .removals_left = step_removals};
  for (size_t n = 0; n < step_sessions && has_work(); ++n) {
    visit(*by_time_.begin()->second, step);
    if (step.removals_left == 0 || step.kept >= step_examined) break;
  }
  credit_ -= static_cast<int64_t>(step.kept);

  if (has_work())
    next_step_.ask();
  else if (!by_time_.empty())
    home_.timers().set(timer_, by_time_.begin()->first);
}

void expiry_sweep::visit(session_base& s, core::sweep_step& step) {
  constexpr uint64_t pause_ms = 1000;  // so that one visit removes many messages
  const auto alive = caf::actor_cast<session_actor>(&s);
  session& whole = *session_of(alive);
  remove(s);
  if (s.status().is_stored() && s.storage().has_own_sweep()) return;
  if (whole.is_transferring()) return add(s, step.now_ms + pause_ms);

  core::tally t;
  step.next_ms = mqtt::message::never;
  s.state().to_client.sweep(step, t);
  disk_queue(s, whole.deliveries()).sweep(step, t);
  watch(s, step.removals_left == 0 ? step.now_ms : std::max(step.next_ms, step.now_ms + pause_ms));
  if (t.expired == 0) return;

  whole.deliveries().count(t);
  whole.deliveries().pump();
  whole.deliveries().update_flow();
  s.end_call();
}

}  // namespace dunlin
