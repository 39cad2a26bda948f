// One step of the removal of expired messages from queues. Pure.
//
//   sweep_step step{.now_ms = now_ms, .removals_left = 1000};
//   step.sweep(queue, expiry_of, [](delivery& d, size_t place) { ... });
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "broker/core/ring.hpp"

namespace dunlin::core {

struct sweep_step {
  uint64_t now_ms = 0;
  size_t removals_left = 0;  // 0 afterwards: more messages may have expired
  size_t kept = 0;           // messages that were examined in vain
  uint64_t next_ms = ~0ull;  // the earliest expiry among them

  // A queue cannot be changed at the moment.
  void postpone() { next_ms = now_ms; }

  // Calls removed(entry, its place in the queue) for the expired entries, the last one first. The
  // others keep their order.
  template <class T, class Expiry, class Removed>
  void sweep(ring<T>& queue, const Expiry& expires_ms, const Removed& removed) {
    size_t end = 0;
    for (size_t i = 0; i < queue.size() && removals_left > 0; ++i) {
      if (const uint64_t at_ms = expires_ms(queue[i]); at_ms <= now_ms) {
        --removals_left;
        end = i + 1;
      } else {
        ++kept;
        next_ms = std::min(next_ms, at_ms);
      }
    }
    for (size_t i = end; i-- > 0;) {
      if (expires_ms(queue[i]) <= now_ms)
        removed(queue[i], i);
      else
        queue[--end] = std::move(queue[i]);
    }
    for (; end > 0; --end) queue.pop_front();
  }
};

}  // namespace dunlin::core
