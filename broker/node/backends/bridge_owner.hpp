// Which node of a cluster runs an inbound bridge: of the nodes that are neither dead nor leaving,
// the one whose name has the highest hash with the rule's ID. There is no election, so each
// side of a network partition has an owner.
#pragma once

#include <functional>
#include <string>

namespace dunlin {

class other_nodes;

// From any thread. `others` is null outside a cluster.
void ask_bridge_owner(other_nodes* others, const std::string& rule, std::function<void(bool)> done);

}  // namespace dunlin
