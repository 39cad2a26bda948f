// Empties a node before it stops.
//
// A node that is alone only disconnects its clients. In a cluster the others go on with everything:
//   1. The node tells the others, and learns where its clients shall go on.
//   2. It closes its listeners, and disconnects its clients, one after the other.
//   3. It gives away the sessions that no client has taken along, delayed messages, and the wills
//      that it keeps for clients of dead nodes.
// The log tells now and then what is left.
//
//   drain(node, std::chrono::seconds(20));  node.stop();
#pragma once

#include <chrono>
#include <functional>

#include "broker/node/node.hpp"

namespace dunlin {

// Returns when nothing is left, or after `at_most`. Called by the main thread.
void drain(node& n, std::chrono::milliseconds at_most);
// The same without a time limit, for a node that goes for good. Sessions wait for a node that takes
// them.
void empty_node(node& n, std::function<bool()> interrupted);

}  // namespace dunlin
