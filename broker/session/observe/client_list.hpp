// What operators ask about the clients that have a session on this node.
//
//   list_clients(node, {.user = "ann", .most = 100}, [](operate::client_page p) { ... });
//
// A search looks at some sessions in each turn of a reactor, so a million of them hold up nobody.
// If it takes long, the page has what was found by then, and the next page goes on from there.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "broker/operate/client_query.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

// All functions may be called from any thread, and call `done` on a reactor's thread.
void list_clients(node_context& n, operate::client_query what,
                  std::function<void(operate::client_page)> done);
// The client's subscriptions; none when it has no session here.
void list_subscriptions(node_context& n, const std::string& client_id,
                        std::function<void(std::vector<operate::subscription_facts>)> done);
// Ends the client's session and its connection. The node publishes its will.
void end_client_session(node_context& n, const std::string& client_id);

}  // namespace dunlin
