// What shards and registries can see of a session without asking it: who it is, and whether it can
// take more messages.
//
// A member of the session; a shard finds it through its handle of the session. This is how a slow
// subscriber holds back its publishers: a shard that finds is_full() keeps their acknowledgements
// until the session says `drained`. The shard sets publishers_wait and looks at is_full() again;
// the session changes its state and then looks at publishers_wait. Both are sequentially
// consistent, so one of the two always sees the other.
#pragma once

#include <atomic>
#include <cstdint>

#include "broker/core/flow_state.hpp"
#include "broker/core/shared_text.hpp"

namespace dunlin {

struct receiver_status {
  core::shared_text client_id;          // never changes
  std::atomic<uint64_t> queue{0};       // of the session in the node's store; 0: it is not stored
  std::atomic<uint32_t> arriving{0};    // messages that were sent to the session's actor
  std::atomic<uint32_t> unfinished{0};  // in flight and queued; kept while it shares a subscription
  std::atomic<bool> window_full{false};  // messages wait for acknowledgements; kept as above
  std::atomic<core::flow_state> flow{core::flow_state::free};
  // Even admitted messages wait for their responses: it has more than fit, or its queue is in the
  // database, and gets no gate because its client is below the minimum rate.
  std::atomic<bool> lacks_room{false};
  std::atomic<bool> online{false};           // it has a connection
  std::atomic<bool> publishers_wait{false};  // somebody waits for `drained`
  std::atomic<bool> large_queue{false};      // much waits on the disk, which a move has to read
  std::atomic<bool> sets_rate{false};        // as in store::head

  bool is_stored() const { return queue.load(std::memory_order_relaxed) != 0; }
  bool is_full(uint32_t arriving_max) const {
    const core::flow_state s = flow.load();
    return s == core::flow_state::blocking || (!has_gate(s) && arriving.load() > arriving_max);
  }
  core::flow_state last_flow() const { return flow.load(std::memory_order_relaxed); }
  bool is_slow() const { return last_flow() == core::flow_state::slow; }
};

}  // namespace dunlin
