#include "broker/session/output_watch.hpp"

#include <string>
#include <utility>

#include "broker/session/client.hpp"

namespace dunlin {

output_watch::output_watch(client& c) : client_(c) {}

void output_watch::hold_reading() {
  holds_ = true;
  client_.owner().connection()->pause_reading();
  client_.owner().connection()->notify_when_drained(
      client_.owner().node().limits().output_low_bytes());
}

void output_watch::release_reading() {
  if (std::exchange(holds_, false)) client_.resume_reading();
}

void output_watch::begin_period() {
  net::reactor& home = client_.owner().home();
  progress_ = client_.owner().connection()->progress();
  home.timers().set(timer_,
                    home.now_ms() + client_.owner().node().limits().output_timeout_s() * 1000ull);
}

void output_watch::end_period() {
  const net::connection& c = *client_.owner().connection();
  if (!c.blocked()) return;
  if (c.progress() != progress_) return begin_period();
  session_base& s = client_.owner();
  client_.fail(mqtt::reason::quota_exceeded, "it has read nothing for output_timeout_s");
  s.end_call();  // this object has gone with the connection
}

void output_watch::on_identifiers_blocked() {
  session_base& s = client_.owner();
  const uint64_t first = s.state().to_client.first_sequence();
  if (std::exchange(blocking_, first) != first || !blocked_timer_.armed())
    s.home().timers().set(blocked_timer_, s.home().now_ms() + blocked_timeout_ms);
}

void output_watch::end_blocked_period() {
  session_base& s = client_.owner();
  const core::outgoing& o = s.state().to_client;
  if (!o.is_blocked() || o.first_sequence() != blocking_) return;
  client_.fail(mqtt::reason::quota_exceeded,
               "the message with packet identifier " + std::to_string(o.id_of(blocking_)) +
                   " is unacknowledged, and all other identifiers have been used since");
  s.end_call();  // this object has gone with the connection
}

}  // namespace dunlin
