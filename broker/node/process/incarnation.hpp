// The number of a node's process among all processes of that node.
//
//   const uint64_t ours = later_incarnation("/var/lib/dunlin");
#pragma once

#include <cstdint>
#include <string>

namespace dunlin {

// The wall clock in milliseconds, or more if the clock has been set back since a former process
// began: the other nodes refuse a process that seems older than the one they know. A file in the
// folder remembers the last number.
uint64_t later_incarnation(const std::string& data_dir);
// The next process of the node has to be later than this.
void store_incarnation(const std::string& data_dir, uint64_t last);

}  // namespace dunlin
