// dunlin cluster rebalance: clients stay at their nodes when new ones join. So it disconnects some
// of them where there are too many, and they connect again where the balancer sends them.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "broker/cli/ask.hpp"

namespace dunlin::commands {

using clients_of_nodes = std::map<std::string, std::vector<std::string>>;  // client IDs by node

// The clients above the average of their node, chosen evenly from its list; none where a node has
// less than 5 % too many.
std::vector<std::string> surplus(const clients_of_nodes& clients);

// Returns the exit code.
int rebalance(const node_command& c, uint32_t clients_per_s);

}  // namespace dunlin::commands
