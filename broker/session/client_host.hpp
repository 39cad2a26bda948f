// What the parts that serve a connection (client, changed rights, wills) get of their session
// beyond its base: they may end the connection, but not the session, and they cannot move it.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/session/base.hpp"
#include "broker/session/subscriber/deliveries.hpp"

namespace dunlin {

class client;

// How a connection ends.
enum class departure : uint8_t {
  by_client,  // DISCONNECT came
  lost,       // closed without one
  by_server,
  doubted,     // by the server, but the client may be gone: its will is that of a lost one
  taken_over,  // the client connected again
};

class client_host : public session_base {
 public:
  using session_base::session_base;

  virtual dunlin::deliveries& deliveries() = 0;
  virtual client& client_side() = 0;
  // Ends the connection, if there is one.
  virtual void disconnect(departure how, mqtt::reason code, std::string_view why) = 0;
  virtual void wake_at(uint64_t ms) = 0;  // sets the session's one timer
};

}  // namespace dunlin
