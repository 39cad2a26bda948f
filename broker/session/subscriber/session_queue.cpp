#include "broker/session/subscriber/session_queue.hpp"

#include <algorithm>

namespace dunlin {

core::amount backlog_length(session_base& s) {
  return s.status().is_stored() ? s.storage().backlog(s) : core::amount{};
}

core::amount queue_length(session_base& s) {
  const core::outgoing& o = s.state().to_client;
  return backlog_length(s) += {o.queued_messages(), o.queued_bytes()};
}

core::amount queue_capacity(session_base& s) {
  const node_context& n = s.node();
  const bool is_stored = s.status().is_stored();
  uint64_t bytes = n.limits().queue_bytes_max();
  if (is_stored) bytes = std::min(bytes, s.storage().queue_bytes_max());
  // In a cluster, messages of shared subscriptions stay in memory even if they are stored.
  if (!is_stored || (s.state().shares() && has_local_queue(s) && !n.queues))
    bytes = std::min(bytes, n.guard.kept.queue_max(true));
  return {n.limits().queue_messages_max(), bytes};
}

bool has_local_queue(session_base& s) {
  return !s.status().is_stored() || !s.storage().has_back_pressure();
}

bool may_set_pace(session_base& s) {
  const proto::Limits::BackPressure who = s.node().limits().back_pressure();
  return who == proto::Limits::ALL ||
         (who == proto::Limits::PERSISTENT && (s.state().expiry_s() > 0 || s.state().shares()));
}

uint64_t acknowledged_so_far(session_base& s) {
  const core::outgoing& o = s.state().to_client;
  return o.end_sequence() - o.in_flight();
}

size_t output_max(session_base& s) {
  const proto::Limits& limits = s.node().limits();
  const uint64_t left = s.node().guard.kept.queue_max(true);
  return std::min<uint64_t>(limits.output_high_bytes(),
                            std::max<uint64_t>(limits.output_low_bytes(), left));
}

}  // namespace dunlin
