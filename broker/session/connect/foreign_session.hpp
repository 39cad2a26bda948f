// A login that may use any client ID must not take or delete the session of a user with another
// role, unless that session is empty. Where a login is only rotated, the new user resumes it.
//
// The registry asks a session on this node. With PostgreSQL, the claim finds any other.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "broker/access/catalog/accounts.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

class client;
class registry;
class session;

// Null: unknown, as for a user of a JWT or of the authentication service. May read the catalog.
access::role_ptr present_role_of(const settings& s, std::string_view user,
                                 const std::string& client_id);
// For connect_request::may_be_foreign. The request has its role and its user name.
bool may_be_foreign(const settings& s, const connect_request& r, bool is_device);
// Whether the role that `user` has now differs from that of the login. False if it is unknown.
// May read the catalog.
bool has_another_role(const node_context& n, const connect_request& r, std::string_view user);
// For connect_request::possible_handover. The request has its role, its tokens and its entry.
handover possible_handover(catalog::LoginRecord::Login method, const connect_request& r);
// Whether the login resumes the session that `user` has with these filters. May read the catalog.
bool may_resume_session(const node_context& n, const connect_request& r, std::string_view user,
                        std::span<const std::string> filters);
// Whether the client gets the commands for `user`, because it would get all of that user's session.
bool succeeds_user(const client& c, std::string_view user);
void refuse_foreign(node_context& n, open_session o);
// On the session's reactor: refuses the CONNECT, or returns it to the registry.
void screen_connect(session& s, open_session o);

}  // namespace dunlin
