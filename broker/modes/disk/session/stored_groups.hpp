// Restores the queues of groups (routing/queues/directory.hpp) when a single node starts.
#pragma once

#include <vector>

#include "broker/routing/node_context.hpp"

namespace dunlin {

// Removes the records that are no sessions, and gives their messages to the shards.
void restore_group_queues(node_context& n, std::vector<store::stored_session>& all);

}  // namespace dunlin
