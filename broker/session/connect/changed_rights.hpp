// Takes from a session what its client may not do any more (access.roles, access.users).
//
// A reload only suspends a subscription (withheld.hpp). A client that loses one is disconnected,
// and its next CONNACK says that there is no session. So it subscribes again and sees the refusal:
// MQTT has no other way to tell it.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "broker/core/outgoing.hpp"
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
// After that, if the session was another user's. With PostgreSQL, the inbox's cursor does it.
void drop_p2p_messages(client_host& s);
// That client has its CONNACK, and no message yet (withheld.hpp).
void begin_withholding(client_host& s, const client& c);
// Resumes or ends the suspended subscriptions for which that is due. May end the connection.
void review_suspensions(client_host& s, client& c);
// The same limits for an offline client, before these messages join its queue. Removes those of
// ended subscriptions. With PostgreSQL, append() does it (sql/functions/suspensions.sql).
void limit_suspensions(client_host& s, std::vector<core::delivery>& arriving, core::tally& t);
// Whether the suspended subscription of an offline client would resume if that returned now. False
// if only a login can tell its role. May read the catalog.
bool is_permitted_again(const settings& s, core::topic_user who, std::string_view filter);
// The client unsubscribes: removes the filter's placeholder. False: it has none.
bool end_suspension(client& c, std::string_view filter, reply_to reply, uint32_t& due);
// The client has connected: lets the session look at bans and rights that came after its CONNECT.
void catch_up_with_changes(session_base& s, const connect_request& r);

// Which topics and filters the session may take from another one of its client, which this user
// had. Empty: none, because it is another user's.
std::function<bool(std::string_view)> may_inherit(const client& c, std::string_view former_user);

}  // namespace dunlin
