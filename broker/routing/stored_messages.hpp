// Gives the shards the retained and delayed messages that the node's store has, when the node
// starts. The stored sessions come first: they get what has become due meanwhile.
#pragma once

#include <functional>

#include "broker/routing/node_context.hpp"

namespace dunlin {

// Calls `done` on a reactor when all shards have theirs.
void restore_messages(routing_context& n, const std::function<void()>& done);

}  // namespace dunlin
