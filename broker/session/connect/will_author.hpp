// Decides whether a will may be published, by the permissions that are in force at that time.
//
// A will can outlive its connection, its process and its node, so it carries a description of how
// its client logged in (catalog::LoginRecord, login_check.hpp).
//
//   will.author = describe_author(settings, record, who, request);  // at CONNECT
//   if (why_will_is_denied(node, client_id, will.author, *msg).empty()) publish(msg);
#pragma once

#include <string>
#include <string_view>

#include "broker/core/shared_text.hpp"
#include "broker/session/connect/client_role.hpp"

namespace dunlin {

// The request must have a will.
core::shared_text describe_author(const settings& s, catalog::LoginRecord record,
                                  const identity& who, const connect_request& r);
// The author of the will after its client has uploaded a token.
core::shared_text author_with_tokens(const settings& s, const core::topic_user& who,
                                     const core::will& w, const access::tokens& tokens);
// Empty if the client was not authenticated.
core::shared_text user_name_of_author(const core::shared_text& author);

// `will` has its final topic. Empty: it may be published.
std::string why_will_is_denied(const node_context& n, std::string_view client_id,
                               const core::shared_text& author, const mqtt::message& will);

}  // namespace dunlin
