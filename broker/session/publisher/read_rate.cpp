#include "broker/session/publisher/read_rate.hpp"

#include <algorithm>
#include <utility>

#include "broker/session/client.hpp"

namespace dunlin {

using mqtt::reason;

namespace {

const guard::listener_limits& limits_of(const client& c) {
  static const guard::listener_limits none{};
  return c.listener() ? c.listener()->limits() : none;
}

}  // namespace

bool read_rate::is_needed(const client& c) {
  return limits_of(c).any_rate() || c.owner().node().guard.load.level() != guard::pressure::normal;
}

read_rate::read_rate(client& c) : client_(c) {}

read_rate::~read_rate() {
  if (noted_) client_.owner().node().watches[client_.owner().home().index()]->forget(*this);
}

void read_rate::end_wait() { client_.resume_reading(); }

void read_rate::hold_reading() {
  overloaded_ = true;
  client_.owner().connection()->pause_reading();
}

void read_rate::release_reading() {
  overloaded_ = false;
  client_.resume_reading();
}

bool read_rate::add(const mqtt::frame& f) {
  const bool is_publish = f.type == mqtt::packet_type::publish;
  const uint64_t now = client_.owner().home().now_ms();
  const guard::listener_limits& l = limits_of(client_);
  if (is_publish) published_bytes_ += f.size;
  if (rate_.packet(is_publish, f.size, l, now)) over_ = true;
  if (l.messages_per_s || l.bytes_per_s)
    listener_wait_ms_ = client_.listener()->take_packet(is_publish, f.size, now);
  return over_ || listener_wait_ms_ > 0;
}

void read_rate::end_read() {
  node_context& node = client_.owner().node();
  net::reactor& home = client_.owner().home();
  const uint64_t now = home.now_ms();
  if (published_bytes_ && node.guard.load.level() != guard::pressure::normal &&
      home.index() < node.watches.size()) {
    node.watches[home.index()]->note(*this, published_bytes_);
    noted_ = true;
  }
  published_bytes_ = 0;
  uint64_t wait = std::exchange(listener_wait_ms_, 0);
  if (std::exchange(over_, false)) {
    const guard::policy& p = node.guard.policy_in_force();
    const auto v = rate_.hold(limits_of(client_), p.rate_patience_ms, now);
    if (v.too_long && p.rate_disconnects) {
      client_.fail(v.by_messages ? reason::message_rate_too_high : reason::quota_exceeded,
                   v.by_messages ? "over client_messages_per_s for too long"
                                 : "over client_bytes_per_s for too long");
      return;
    }
    wait = std::max(wait, v.wait_ms);
  }
  if (wait == 0) return;
  home.count().rate_holds.add();
  client_.owner().connection()->pause_reading();
  home.timers().set(timer_, now + wait);
}

}  // namespace dunlin
