// Removes from a session's queue the messages that none of its subscriptions matches any more.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "broker/core/outgoing.hpp"

namespace dunlin {

class client_host;
class session_base;

// Whether a topic is one that the session subscribes to now, or withholds.
std::function<bool(std::string_view)> wanted_topics(session_base& s);
// For a client that has returned, and has no CONNACK yet.
void drop_unwanted(client_host& s);
// For an offline client, so that they keep no others out of its queue until it returns.
void purge_queue(client_host& s);
// Of those that were on their way when their subscription ended.
void drop_unwanted_arrivals(session_base& s, std::vector<core::delivery>& all, core::tally& t);
// The session was another user's. With PostgreSQL, the inbox's cursor does it.
void drop_p2p_messages(client_host& s);

}  // namespace dunlin
