// Clients as text: `dunlin clients list`, `show` and `events`, `dunlin subscribers`. Pure.
//
//   std::cout << client_text(client);
//     client         lamp
//     connection     since its CONNECT from 127.0.0.1:50412 on listener tcp, node n1
//     ...
#pragma once

#include <string>
#include <vector>

#include "proto/api.pb.h"

namespace dunlin::commands {

// One client with all that the node tells of it.
std::string client_text(const api::Client& c);
// One line for each event, the oldest first.
std::string events_text(const api::ClientEvents& all);
std::string message_events_text(const api::ClientEvents& all);
std::string pending_text(const api::PendingMessages& all, double now_ms);
// One line for each client, by client ID.
std::string clients_text(std::vector<api::Client> all);
// Who gets what is published to the topic: one line for each subscription and each rule. Empty:
// nobody. `all` has the clients with the subscriptions that match.
std::string subscribers_text(std::vector<api::Client> all, const api::Rules& rules,
                             const std::string& topic);

}  // namespace dunlin::commands
