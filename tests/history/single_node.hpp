// What a crash of a single node excuses: never a lost message, a lost subscription, or a duplicate
// at QoS 2 between persistent sessions.
#pragma once

#include <string_view>
#include <vector>

#include "tests/history/incident.hpp"

namespace dunlin::history {

// Also an exemption of the cluster without a database.
bool unstored_connect(const incident& i);
// Empty: none applies.
std::string_view single_node_exemption(const std::vector<incident>& all);

}  // namespace dunlin::history
