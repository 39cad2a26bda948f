// Devices that do not wait for the broker: --ack-timeout, --ping-timeout and --retransmit.
#include "load/clock.hpp"
#include "load/worker.hpp"

namespace dunlin::load {

void worker::check_unanswered() {
  next_unanswered_check_ = now_ + second_ns / 10;
  for (client* c : devices_) {
    if (overdue(*c) != nullptr) readable(*c);  // this program's own delay must not count
    if (const char* why = overdue(*c)) {
      ++timeouts_;
      lose(*c, why);
    } else if (options_.fleet.retransmit > 0 && c->state == link::ready && !c->backlog()) {
      retransmit(*c);
    }
  }
}

// The timeout that has expired, or null.
const char* worker::overdue(const client& c) const {
  if (c.state != link::ready) return nullptr;
  const fleet_options& f = options_.fleet;
  if (f.ack_timeout > 0 && c.pub->in_flight() > 0 &&
      c.awaited->message_wait(c.pub->acknowledged, now_) >= to_ns(f.ack_timeout))
    return "no acknowledgement within --ack-timeout";
  if (f.ping_timeout > 0 && c.awaited->ping_wait(now_) >= to_ns(f.ping_timeout))
    return "no PINGRESP within --ping-timeout";
  return nullptr;
}

void worker::retransmit(client& c) {
  for (uint64_t k = c.pub->acknowledged; k < c.pub->sent; ++k) {
    if (!c.awaited->retransmit(k, now_, to_ns(options_.fleet.retransmit))) continue;
    append_duplicate(c, k);
    ++retransmissions_;
  }
  if (c.backlog()) flush(c);
}

}  // namespace dunlin::load
