// From an accepted connection to its session: waits for CONNECT, checks it, exchanges AUTH packets
// where the client asks for that (MQTT 5.0 section 4.12), and asks the registry.
//
// One for each connection that has not become a session's yet; it deletes itself. Used by the
// node's listeners.
#pragma once

#include "broker/config/settings/listener_profile.hpp"
#include "broker/routing/node_context.hpp"
#include "net/connection.hpp"

namespace dunlin {

// Takes charge of a new connection, on its reactor. Without a CONNECT within connect_timeout_ms it
// is closed.
void begin_handshake(net::connection_ptr c, node_context& n, listener_ptr l);

// The client of this CONNECT has gone, or has connected again: it gets no answer. Any thread.
void drop_connect(net::connection_ptr c);
// Refuses a CONNECT that the handshake has let through. For any thread.
void refuse_connect(net::connection_ptr c, node_context& n, std::shared_ptr<connect_request> r,
                    guard::refusal no);

}  // namespace dunlin
