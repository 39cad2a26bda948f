// How much memory the node has left for what it keeps for its clients: retained, queued, in-flight
// and delayed messages, wills, long topic filters, and output that slow clients have yet to take.
//
// When it runs short, what takes most memory and hurts least is refused first:
//   - A session without a connection may queue a quarter of what is left. So the longest queues
//     stop growing first, and there is always room for short ones.
//   - From 90 % on the node takes no more retained messages, delayed messages, large wills and long
//     topic filters.
//   - The output of a client that does not read grows only to output_low_bytes.
//   - A client that is connected may queue as long as the node has less than 110 %.
//
// The first reactor calls check() four times a second, and every reactor calls note_input(); every
// thread reads the result.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

#include "base/kept_bytes.hpp"
#include "broker/guard/limits.hpp"

namespace dunlin::guard {

struct kept_reading {
  uint64_t bytes = 0;    // of messages and output (base/kept_bytes.hpp)
  uint64_t copies = 0;   // places that messages take in queues and tables
  uint64_t dropped = 0;  // copies so far, because of this limit
};

// The limit in bytes; ~0: none, since the memory of the machine is not known. It is always well
// below the memory at which the overload protection begins, so that kept messages alone cannot keep
// clients out.
uint64_t kept_memory_max(const policy& p, uint64_t memory_limit_bytes);

class kept_memory {
 public:
  // What one place in a queue or table takes, with the part of the table that is not in use.
  static constexpr uint64_t copy_bytes = 64;

  // What is not larger is taken even when the memory is short.
  static constexpr size_t small_bytes = 1024;

  // So many of the copies take no memory, because they are in pages on the disk.
  void exclude(const std::atomic<uint64_t>& copies) { excluded_ = &copies; }

  // Logs at most once a minute that memory is short.
  void check(const kept_reading& r, uint64_t max_bytes, uint64_t now_ms);

  // A client can send hundreds of megabytes between two checks, and what was admitted then would
  // stay. So the limits also follow the input.
  void note_input(size_t bytes) {
    static constinit thread_local size_t unchecked = 0;
    if ((unchecked += bytes) < unchecked_bytes_max) return;
    unchecked = 0;
    update(kept_bytes::total());
  }

  // Nothing is taken that a client wants kept for long.
  bool is_short() const { return short_.load(std::memory_order_relaxed); }
  // The most bytes that the queue of a session may have.
  uint64_t queue_max(bool connected) const {
    return (connected ? connected_max_ : offline_max_).load(std::memory_order_relaxed);
  }

  uint64_t bytes() const { return bytes_.load(std::memory_order_relaxed); }
  uint64_t max_bytes() const { return max_bytes_.load(std::memory_order_relaxed); }

 private:
  static constexpr size_t unchecked_bytes_max = 256 << 10;  // for each reactor

  void update(uint64_t message_bytes);

  std::atomic<bool> short_{false};
  std::atomic<uint64_t> offline_max_{~0ull}, connected_max_{~0ull};
  std::atomic<uint64_t> bytes_{0}, copies_{0}, max_bytes_{~0ull};
  std::atomic<const std::atomic<uint64_t>*> excluded_{nullptr};
  uint64_t dropped_ = 0, told_ms_ = 0;
};

}  // namespace dunlin::guard
