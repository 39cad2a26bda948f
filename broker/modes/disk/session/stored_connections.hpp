// The connections that status rules report, so that each ends with a tcpclean also after a crash.
// A connection has a record from before its first event until its last one is in the rules' spools.
#pragma once

#include "broker/routing/node_context.hpp"

namespace dunlin {

// On the session's reactor. The rules get the events in the order of the calls.
void store_status_event(node_context& n, const rules::client_event& e);

// On the main thread, when the rules run and before clients can connect. Waits for the spools, so
// that these events precede the clients' next ones.
void report_lost_connections(node_context& n);

}  // namespace dunlin
