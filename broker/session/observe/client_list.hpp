// What operators ask about the clients that have a session on this node.
//
//   list_clients(node, {.user = "ann", .most = 100}, [](operate::client_page p) { ... });
//
// A search looks at some sessions in each turn of a reactor, so a million of them hold up nobody.
// If it takes long, the page has what was found by then, and the next page goes on from there.
// The first search for a user builds an index (user_index.hpp), which serves the later ones.
// A search for the subscribers of a topic asks its shard.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "broker/operate/client_query.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

// The registry that runs on this reactor, for use on that reactor's thread.
registry& registry_on(const node_context& n, size_t reactor);

// The other functions may be called from any thread, and call `done` on a reactor's thread.
void list_clients(node_context& n, operate::client_query what,
                  std::function<void(operate::client_page)> done);
// The same for the node's own searches, which must not make it build and keep the index.
void list_clients_without_indexing(node_context& n, operate::client_query what,
                                   std::function<void(operate::client_page)> done);
// For each user, up to `most` IDs of its connected clients.
void list_connected_clients(node_context& n, std::vector<std::string> users, size_t most,
                            std::function<void(std::vector<std::vector<std::string>>)> done);
// The client's subscriptions; none when it has no session here.
void list_subscriptions(node_context& n, const std::string& client_id,
                        std::function<void(std::vector<operate::subscription_facts>)> done);
// Ends the client's session and its connection. The node publishes its will.
// `done` is called once the session has ended, or if there is none.
void end_client_session(
    node_context& n, const std::string& client_id, std::function<void()> done = [] {});
// The same if the session belongs to the user. `done` gets whether it did, once the session has
// ended.
void end_user_session(node_context& n, const std::string& client_id, const std::string& user,
                      std::function<void(bool)> done);

}  // namespace dunlin
