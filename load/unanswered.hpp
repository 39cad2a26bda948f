// When an impatient device sent the packets that the broker has not answered on this connection.
//
// Used by worker_impatient.cpp. Times are monotonic ns, and messages are answered in order.
//   unanswered u(window);  u.published(7, now);  if (u.retransmit(7, later, interval)) ...
#pragma once

#include <cstdint>
#include <vector>

namespace dunlin::load {

class unanswered {
 public:
  explicit unanswered(uint32_t window) : messages_(window) {}

  // The caller then reports each message that it repeats with published().
  void connected() {
    pings_.clear();
    copies_ = 0;
  }

  void published(uint64_t sequence, uint64_t now) {
    messages_[sequence % messages_.size()] = {now, now};
  }
  // A retransmission does not restart the wait.
  uint64_t message_wait(uint64_t sequence, uint64_t now) const {
    return now - messages_[sequence % messages_.size()].first;
  }

  // Whether a copy is due. If so, it counts as sent.
  bool retransmit(uint64_t sequence, uint64_t now, uint64_t interval) {
    uint64_t& last = messages_[sequence % messages_.size()].last;
    if (now - last < interval) return false;
    last = now;
    ++copies_;
    return true;
  }
  // A broker may answer each copy. False if no copy explains a further PUBACK.
  bool copy_answered() {
    if (copies_ == 0) return false;
    --copies_;
    return true;
  }

  void pinged(uint64_t now) { pings_.push_back(now); }
  void ping_answered() {
    if (!pings_.empty()) pings_.erase(pings_.begin());
  }
  uint64_t ping_wait(uint64_t now) const { return pings_.empty() ? 0 : now - pings_.front(); }

 private:
  struct transmissions {
    uint64_t first = 0, last = 0;
  };
  std::vector<transmissions> messages_;  // a ring, by sequence number
  std::vector<uint64_t> pings_;
  uint64_t copies_ = 0;
};

}  // namespace dunlin::load
