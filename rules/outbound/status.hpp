// The actor of a status rule: informs backends when a client of a group connects or disconnects.
//
// Used by rule_set and tests.
//
//   status_actor a = spawn_status(system, config);
//   caf::anon_send(a, client_event{client_event_kind::connect, "GID_a@@@1", "c6", "1.2.3.4:5", 7});
//
// Each event becomes one message of the queue: status_json() is its body, event_type() its tag, the
// client ID its key. Events go through the spool as the messages of an outbound rule do. When the
// spool is full or its disk fails, the event is dropped and counted as refused.
#pragma once

#include <caf/all.hpp>
#include <string>

#include "rules/interfaces.hpp"
#include "rules/outbound/driver.hpp"

namespace dunlin::rules {

// "connect", "disconnect", "tcpclean".
std::string_view event_type(client_event_kind kind);

// {"clientId":"GID_a@@@1","channelId":"c6","clientIp":"1.2.3.4:5678","eventType":"connect","time":1609434061000}
std::string status_json(const client_event& e);

// The event as the spool keeps it (rules/record.hpp).
void append_status_record(const client_event& e, std::string& records);

status_actor spawn_status(caf::actor_system& system, driver_config config);

}  // namespace dunlin::rules
