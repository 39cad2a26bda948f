#include "broker/session/output_watch.hpp"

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

}  // namespace dunlin
