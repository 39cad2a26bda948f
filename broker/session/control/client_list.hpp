// What operators ask about the clients that have a session on this node.
//
//   const operate::client_page page = co_await list_clients(node, {.user = "ann", .most = 100});
//
// A search looks at some sessions in each turn of a reactor, so a million of them hold up nobody.
// If it takes long, the page has what was found by then, and the next page goes on from there.
// The first search for a user builds an index (observe/user_index.hpp), which serves the later
// ones. A search for the subscribers of a topic asks its shard.
#pragma once

#include <string>
#include <vector>

#include "broker/api/http/task.hpp"
#include "broker/operate/client_query.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

api::task<operate::client_page> list_clients(node_context& n, operate::client_query what);
// The same for the node's own searches, which must not make it build and keep the index.
api::task<operate::client_page> list_clients_without_indexing(node_context& n,
                                                              operate::client_query what);
// For each user, up to `most` IDs of its connected clients.
api::task<std::vector<std::vector<std::string>>> list_connected_clients(
    node_context& n, std::vector<std::string> users, size_t most);
// The client's subscriptions; none when it has no session here.
api::task<std::vector<operate::subscription_facts>> list_subscriptions(node_context& n,
                                                                       std::string client_id);

}  // namespace dunlin
