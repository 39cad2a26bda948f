// Chooses the implementations of session ownership and session storage, once at startup.
#pragma once

#include "broker/routing/node_context.hpp"

namespace dunlin {

// For store.sessions: memory or disk. `clustered` and `disk` are set; no registry exists yet.
void use_node_local_sessions(node_context& n);

}  // namespace dunlin
