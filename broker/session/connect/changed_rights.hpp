// Takes from a session what its client may not do any more (access.roles, access.users).
//
// A reload only suspends a subscription (suspensions.hpp). A client that loses one is disconnected,
// and its next CONNACK says that there is no session. So it subscribes again and sees the refusal:
// MQTT has no other way to tell it.
#pragma once

#include <functional>
#include <string_view>

#include "broker/routing/actors.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

class client;
class client_host;
class session_base;

// The configuration has changed, or with `in_catalog` the item of the client's user or ID. May end
// the connection.
void apply_changed_rights(client_host& s, client& c, bool in_catalog);
// The client of a session that was kept has connected, and has no answer yet.
void apply_rights(client_host& s, const connect_request& r);
// The client has connected: lets the session look at bans and rights that came after its CONNECT.
void catch_up_with_changes(session_base& s, const connect_request& r);

// Which topics and filters the session may take from another one of its client, which this user
// had. Empty: none, because it is another user's.
std::function<bool(std::string_view)> may_inherit(const client& c, std::string_view former_user);

}  // namespace dunlin
