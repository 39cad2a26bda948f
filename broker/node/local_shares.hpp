// The shared subscriptions as this node's shards and sessions know them. For api::share_directory.
#pragma once

#include "broker/api/share_directory.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

// Counts only the members on this node. Calls `done` on any thread.
void list_local_shares(node_context& n, const api::share_query& q, const api::shares_reply& done);
// Deletes what waits in the group's queue on a single `disk` node.
void discard_local_queue(node_context& n, const api::Share& s);

}  // namespace dunlin
