// RocksDB's write buffers stay filled while a node is idle. They get a part of the memory at which
// overload begins, so that they cannot keep the node overloaded.
#pragma once

#include "broker/guard/memory.hpp"
#include "broker/guard/node_guard.hpp"
#include "storage/database.hpp"

namespace dunlin {

// At startup, and every second: the configuration and the memory limit can change.
inline void fit_write_buffers(const guard::node_guard& g) {
  storage::fit_write_buffers_into(
      guard::memory_high(g.policy_in_force().overload, guard::memory_limit_bytes()));
}

}  // namespace dunlin
