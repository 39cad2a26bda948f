// store.sessions: postgresql. An offline session is a row that belongs to no node; a connected one
// belongs to the node that has claimed it. coordinator.hpp lists the parts.
//
//   auto shared = inbox::start(system, node, inbox::make_postgresql_store(db), poke);
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "broker/modes/postgresql/inbox/coordinator.hpp"

namespace dunlin::inbox {

// Gives the node its ownership, its storage and its inbox gate. The reactors exist, and the
// registries do not yet. `poke`: as in `service`. The result has to outlive the reactors' threads.
std::unique_ptr<service> start(caf::actor_system& system, node_context& n,
                               std::unique_ptr<shared_store> store, poke_function poke);

// After a reload. Calls `done` on any thread when all nodes store the messages of the declared
// groups.
void declare_groups(const service& shared, std::function<void()> done);

}  // namespace dunlin::inbox
