// One run of the random simulation: nodes in a storage mode, devices (devices.hpp) and faults
// (faults.hpp). The seed also selects the number of nodes and of their reactors.
//
//   history::check(simulate({history::mode::disk, schedule::overlapping}, 7), history::mode::disk)
#pragma once

#include <cstdint>

#include "tests/history/check.hpp"

namespace dunlin::sim {

enum class schedule : uint8_t {
  no_faults,
  one_at_a_time,  // the cluster recovers before the next fault
  overlapping,
  single_node,  // frequent crashes and a slow disk
};

struct scenario {
  history::mode mode = history::mode::disk;
  schedule faults = schedule::no_faults;
};

// What a history cannot show goes to standard error: the nodes' error logs, counters that do not
// add up, and devices that cannot connect in the end.
history::events simulate(scenario s, uint64_t seed);

}  // namespace dunlin::sim
