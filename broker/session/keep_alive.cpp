// What ends a connection as time goes by: a client that is silent, and a token that ends. And what
// the node itself tells a client that uses tokens.
#include <algorithm>

#include "broker/session/client.hpp"
#include "broker/session/replies.hpp"

namespace dunlin {

using mqtt::packet_type;
using mqtt::reason;

// One and a half keep-alive times after its last packet [MQTT-3.1.2-22].
void client::check_keep_alive() {
  const uint64_t now = session_.home().now_ms();
  if (login_ && (login_->has_expired() || !login_->tokens_hold())) {
    end_holding(false, false);
    session_.ownership().delay_will(session_);  // the client may return with a new credential
    const bool is_token = session_.connection()->tls().certificate_end_ms() == 0;
    fail(reason::not_authorized,
         is_token ? "its token has expired" : "its certificate or token has expired");
    return;
  }
  uint64_t due_ms = login_ ? login_->due_ms() : dunlin::login::never;
  if (waits_for_answers_) {  // nothing reports that may_read_on() has changed
    constexpr uint64_t check_interval_ms = 500;
    due_ms = std::min(due_ms, now + check_interval_ms);
    if (now >= last_packet_ms_ + check_interval_ms) wait_is_long_ = true;
    resume_reading();
  }
  if (keep_alive_s_ == 0) {
    if (due_ms != dunlin::login::never) session_.wake_at(due_ms);
    return;
  }
  const auto over_ms = [this]() -> uint64_t { return last_packet_ms_ + keep_alive_s_ * 1500ull; };
  const bool measures_wait = waits_for_answers_ && !wait_is_long_;
  if (is_held() && !measures_wait) last_packet_ms_ = now;  // the node does not read it
  if (now >= over_ms()) {
    // After a pause of the process, or when there is much to do, packets may wait in the socket.
    const bool more = session_.connection()->read_waiting();
    if (!session_.connection()) return;
    if (more) return session_.wake_at(now);
  }
  if (now < over_ms()) return session_.wake_at(std::min(over_ms(), due_ms));
  fail(reason::keep_alive_timeout, "no packet within 1.5 times the keep-alive interval");
}

// After a silence of ten intervals, a wait of one costs a client at most a tenth of its throughput.
// A client with a message in flight may be responding to it.
bool client::is_idle() const {
  constexpr uint64_t idle_intervals = 10;
  const uint64_t idle_ms = idle_intervals * session_.node().batch_interval_ms;
  return idle_ms > 0 && session_.home().now_ms() >= last_packet_ms_ + idle_ms &&
         session_.state().to_client.in_flight() == 0;
}

void client::tell(std::string_view topic, std::string_view payload) {
  if (send_notice(session_, topic, payload)) session_.connection()->changed();
}

// The client has sent a message to the node itself.
bool client::took_command(const mqtt::publish& p) {
  if (!login_->tokens_hold()) return fail(reason::not_authorized, "its token is not valid");
  if (p.qos) session_.state().from_client.add_answer(p.packet_id, p.qos, reason::success);
  session_.send(&session_, check_ban{.rights = true});  // a new token may allow less
  check_keep_alive();
  return session_.connection() != nullptr;
}

}  // namespace dunlin
