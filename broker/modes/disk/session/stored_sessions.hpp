// Makes the sessions that the node's store has, when the node starts.
#pragma once

#include <functional>

#include "broker/routing/node_context.hpp"

namespace dunlin {

// Calls `done` on a reactor when all of them have subscribed. Whatever is published after that
// reaches them.
void restore_sessions(node_context& n, const std::function<void()>& done);

}  // namespace dunlin
