// What others hear when a client comes or goes: the log, and backends through status rules.
#pragma once

#include <string_view>

#include "broker/routing/node_context.hpp"

namespace dunlin {

rules::client_event presence_event(rules::client_event_kind kind, std::string_view client_id,
                                   const net::connection& c);

bool has_status_rule(const node_context& n, std::string_view client_id);
// `claim` numbers the connection, as in session_hook::claim_number().
int64_t event_sequence(int64_t claim, rules::client_event_kind kind);
void send_status_event(const node_context& n, rules::client_event e, int64_t claim);

void log_connected(const connect_request& r, bool session_present, const net::connection& c);
// `by`: who ended the connection. An end that is not `expected` is a warning.
void log_disconnected(std::string_view client_id, const net::connection& c, std::string_view by,
                      mqtt::reason code, std::string_view why, bool expected);

}  // namespace dunlin
