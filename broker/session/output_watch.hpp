// What the node does with a client that does not read its output. While too much is unsent, the
// node does not read the client either, because every packet may bring another answer. It
// disconnects a client that takes nothing for limits.output_timeout_s, and one whose oldest
// unacknowledged message blocks the packet identifiers.
//
// A client's connection has one from the first time that its output has to wait.
#pragma once

#include <cstdint>

#include "runtime/timer_wheel.hpp"

namespace dunlin {

class client;

class output_watch {
 public:
  explicit output_watch(client& c);

  // Whether the node should not read a client with so much unsent output. Messages alone fill the
  // output up to output_high_bytes; answers may take as much again.
  static bool is_too_much(size_t unsent, uint32_t output_high_bytes) {
    return unsent / 2 > output_high_bytes;
  }

  // The socket must not be read now.
  bool holds() const { return holds_; }
  void hold_reading();
  // The client has taken most of its output.
  void release_reading();
  // The client does not take all of its output.
  void on_blocked() {
    if (!timer_.armed()) begin_period();
  }
  // As core::outgoing::is_blocked().
  void on_identifiers_blocked();

 private:
  // The time that the client has to acknowledge the message that blocks them.
  static constexpr uint64_t blocked_timeout_ms = 3000;

  void end_blocked_period();
  // The time in which the client has to take something.
  void begin_period();
  void end_period();

  client& client_;
  uint64_t progress_ = 0;  // of the connection when the period began
  net::member_timer<&output_watch::end_period> timer_{*this};
  uint64_t blocking_ = 0;  // the sequence number of that message
  net::member_timer<&output_watch::end_blocked_period> blocked_timer_{*this};
  bool holds_ = false;
};

}  // namespace dunlin
