#include "broker/modes/takeover/peer_ownership.hpp"

#include <string>
#include <utility>

#include "base/wall_clock.hpp"
#include "broker/modes/takeover/move.hpp"
#include "broker/modes/takeover/pause_detector.hpp"
#include "broker/modes/takeover/peer_registry.hpp"
#include "broker/routing/cluster/stamps.hpp"
#include "broker/routing/router.hpp"
#include "broker/session/ownership/epoch.hpp"
#include "broker/session/ownership/wills.hpp"

namespace dunlin {

std::unique_ptr<registry_ownership> peer_ownership::for_registry(registry& r) {
  return std::make_unique<peer_registry>(r);
}

void peer_ownership::connecting(session& s, const attach_connection& a) {
  if (a.has_another) session_move::attach_to(s).expect_another();
}

void peer_ownership::delay_will(session_base& s) {
  if (!s.state().has_will()) return;
  auto forget = [id = std::string(s.client_id())](peer_registry& r) { r.lost().sent_away(id); };
  s.send(s.node().registry_for(s.client_id()), peer_registry::task(std::move(forget)));
  session_ownership::delay_will(s);
}

void peer_ownership::will_changed(session_base& s) {
  auto change = [id = std::string(s.client_id()), will = copy_will(s)](peer_registry& r) {
    will ? r.wills().set(id, will) : r.wills().clear(id);
  };
  s.send(s.node().registry_for(s.client_id()), peer_registry::task(std::move(change)));
}

// A lost client may be at another node, which the registry finds out first (lost_clients.hpp). A
// node that shuts down does not wait for that.
void peer_ownership::will_is_due(session_base& s, will_cause cause) {
  if (cause == will_cause::certain || s.node().draining) return publish_will(s);
  if (cause == will_cause::lost_with_session) return;  // it asks when the session is released
  auto lost = [id = std::string(s.client_id()), will = s.state().last_will()](peer_registry& r) {
    r.wills().client_lost(id, will);
  };
  s.send(s.node().registry_for(s.client_id()), peer_registry::task(std::move(lost)));
}

// The client may have said since that it is online, at a node that this one cannot reach.
uint64_t peer_ownership::version_of_will(session_base& s, int64_t late_ms) {
  return stamps::of_will(time_of_epoch_ms(s.connects().epoch()), wall_clock_ms() - late_ms);
}

void peer_ownership::retained_publish(session_base& s, const mqtt::publish& p, uint64_t silent_ms) {
  const core::session_state& state = s.state();
  const bool is_presence = state.has_will() && state.last_will().msg->topic() == p.topic;
  if (is_presence)
    s.connects().note_presence(s.home().now_ms(), p.payload != state.last_will().msg->payload());
  if ((is_presence || s.connection()->has_hung_up()) &&
      silent_ms >= pause_detector::noticed_elsewhere_ms)
    router::of_this_thread().note_that_sender_may_have_left();
}

}  // namespace dunlin
