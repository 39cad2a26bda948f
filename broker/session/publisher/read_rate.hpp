// Why the node reads a client's socket later than it could: the client is over its rate, its
// listener is over its own, or the node is overloaded and this client is one of the busiest
// publishers.
//
// A client's connection has one from the first read at which a rate was configured or the node was
// overloaded.
#pragma once

#include <cstdint>

#include "broker/guard/client_rate.hpp"
#include "broker/guard/reactor_watch.hpp"
#include "broker/mqtt/decode.hpp"
#include "runtime/timer_wheel.hpp"

namespace dunlin {

class client;

class read_rate final : public reader {
 public:
  // Whether a connection of this listener needs one now.
  static bool is_needed(const client& c);

  explicit read_rate(client& c);
  ~read_rate();

  // The socket must not be read now.
  bool holds() const { return timer_.armed() || overloaded_; }

  // Accounts a packet that was taken. Returns whether the next one has to wait.
  bool add(const mqtt::frame& f);
  // The packets of one read have been taken. Pauses reading when the client is over its rate, and
  // disconnects a client that was over it for too long.
  void end_read();

  void hold_reading() override;
  void release_reading() override;

 private:
  void end_wait();

  client& client_;
  guard::client_rate rate_;
  uint64_t listener_wait_ms_ = 0;  // as the listener's rates ask for after this read
  uint64_t published_bytes_ = 0;   // of this read
  bool over_ = false;              // the client is over its own rate after this read
  bool overloaded_ = false;        // the reactor's watch holds this client
  bool noted_ = false;             // the reactor's watch knows this client
  net::member_timer<&read_rate::end_wait> timer_{*this};
};

}  // namespace dunlin
