#include "broker/session/ownership/offline_limit.hpp"

#include <iterator>

#include "broker/session/session.hpp"
#include "broker/session/subscriber/session_queue.hpp"

namespace dunlin {

bool has_messages(session& s) {
  return queue_length(s).messages + s.state().to_client.in_flight() > 0;
}

void offline_limit::add(session& s) {
  const std::lock_guard lock(mutex_);
  candidates_.emplace(s.id(), &s);
}

void offline_limit::remove(session& s) {
  const std::lock_guard lock(mutex_);
  candidates_.erase(s.id());
}

session_actor offline_limit::take_newest() {
  const std::lock_guard lock(mutex_);
  if (candidates_.empty()) return {};
  return caf::actor_cast<session_actor>(candidates_.extract(std::prev(candidates_.end())).mapped());
}

// Only a session's own reactor may look at its queue, so the candidates are asked one by one.
void offline_limit::make_room_for(const session_actor& newcomer) {
  const session_actor candidate = take_newest();
  const auto ask = [this, newcomer, is_last = !candidate](session& s) {
    const bool is_offline = s.present_phase() == session::phase::offline && !s.is_transferring();
    const bool may_end = is_offline && (is_last || !has_messages(s));
    if (s.node().offline_sessions <= s.node().limits().offline_sessions_max()) {
      if (may_end) add(s);
    } else if (may_end) {
      s.expire();
    } else if (!is_last) {
      make_room_for(newcomer);
    }
  };
  caf::anon_send(candidate ? candidate : newcomer, session_task{ask});
}

}  // namespace dunlin
