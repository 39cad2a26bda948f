// The longest queues of sessions and groups on the node's own disk. For api::backlog_board.
#pragma once

#include "broker/api/provider.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

// Calls `done` on any thread.
void find_local_backlogs(node_context& n, const api::node_provider::backlogs_done& done);

}  // namespace dunlin
