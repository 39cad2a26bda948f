// Routes the messages of a connection when gates have admitted them, or when the connection ends.
// A part of `client`, which has one only while messages wait (held_publishes.hpp).
#pragma once

#include "broker/session/client.hpp"
#include "broker/session/publisher/held_publishes.hpp"

namespace dunlin {

class admission_wait {
 public:
  explicit admission_wait(client& c);

  held_publishes& messages() { return messages_; }
  // During a read: routes or refuses the first messages, as far as their wait is over.
  void route_admitted();
  // Routes all messages, or forgets them: the connection is about to end.
  void end(bool may_forget, bool is_taken_over);
  // During a read. With PostgreSQL, a QoS 0 message waits for the commit of earlier ones, and the
  // end of the connection has to wait behind it. True: it does.
  bool routes_before_end();

 private:
  void route_first(bool qos0_may_wait);

  client& client_;
  session_base& session_;
  held_publishes messages_;
};

}  // namespace dunlin
