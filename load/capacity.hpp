// Whether this machine has the file descriptors and local ports for a run.
//
// Used by main, before anything connects.   check_capacity(options, raise_limits())
#pragma once

#include <cstdint>
#include <string>

#include "load/options.hpp"

namespace dunlin::load {

struct machine_limits {
  uint64_t files = 0;
  uint64_t ports = 0;  // for connections from one address to one target
};

// Raises the limit of open files to the hard limit.
machine_limits raise_limits();
// Each limit that the run would reach, and what to do about it; empty if there is none.
std::string check_capacity(const options& o, const machine_limits& limits);

}  // namespace dunlin::load
