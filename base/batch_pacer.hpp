// When the next batch of one kind may go to a database, where a commit costs far more than an item
// in it. Pure. Used by the coordinator of the postgresql mode, outbound rules and the disk store.
//
//   clients.add(client_id, now_ms);
//   const batch_pacer::batch next{.requests = 3, .is_quiet = clients.are_few(now_ms)};
//   if (const uint64_t wait_ms = pacer.try_start(next, now_ms, interval_ms)) ask_again_in(wait_ms);
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <string_view>

#include "base/stable_hash.hpp"

namespace dunlin {

// Estimates how many clients were active in the last second. It never counts too many.
class recent_clients {
 public:
  static constexpr int few = 8;

  void add(std::string_view client_id, uint64_t now_ms) {
    advance(now_ms);
    current_ |= uint64_t{1} << stable_hash(client_id) % 64;
  }
  bool are_few(uint64_t now_ms) {
    advance(now_ms);
    return std::popcount(current_ | previous_) <= few;
  }

 private:
  static constexpr uint64_t window_ms = 500;

  void advance(uint64_t now_ms) {
    const uint64_t window = now_ms / window_ms;
    if (window == window_) return;
    previous_ = window == window_ + 1 ? current_ : 0;
    current_ = 0;
    window_ = window;
  }

  uint64_t window_ = 0, current_ = 0, previous_ = 0;
};

// A token bucket. Tokens arrive at multiples of the interval on the wall clock, so the batches of
// all rules and nodes start together, and share a flush of the WAL and its replication.
class batch_pacer {
 public:
  static constexpr int64_t tokens_max = 8;
  // So many messages cost the database about as much as their call does.
  static constexpr size_t full_messages = 500;

  struct batch {
    size_t requests = 0;
    bool is_quiet = false;   // few clients are active, so waiting would gain little
    bool is_urgent = false;  // or full
  };

  // At most until one interval after the last start. 0: the batch may start.
  uint64_t wait_ms(const batch& b, uint64_t now_ms, uint64_t interval_ms) {
    if (interval_ms == 0) return 0;
    refill(now_ms, interval_ms);
    if (tokens_ > 0 || b.is_quiet || b.is_urgent) return 0;
    const uint64_t token_ms =
        (refilled_ms_ / interval_ms + static_cast<uint64_t>(1 - tokens_)) * interval_ms;
    const uint64_t due_ms = std::min(token_ms, started_ms_ + interval_ms);
    return due_ms - std::min(due_ms, now_ms);
  }

  // The same, and with 0 the batch has started.
  uint64_t try_start(const batch& b, uint64_t now_ms, uint64_t interval_ms) {
    if (const uint64_t wait = wait_ms(b, now_ms, interval_ms)) return wait;
    if (interval_ms == 0 || b.is_quiet) return 0;
    started_ms_ = now_ms;
    // The debt keeps small batches from starting between full ones.
    tokens_ = std::max<int64_t>(tokens_ - 1, b.is_urgent ? -1 : 0);
    if (b.requests > 1)
      lone_batches_ = 0;
    else if (tokens_ == 0 && !b.is_urgent && ++lone_batches_ >= lone_batches_max)
      tokens_ = tokens_max;
    return 0;
  }

 private:
  // So many waits in a row that gain no second request: each request awaits the previous one.
  static constexpr uint64_t lone_batches_max = 4;

  // The interval may differ from the last one.
  void refill(uint64_t now_ms, uint64_t interval_ms) {
    const uint64_t period = now_ms / interval_ms, last = refilled_ms_ / interval_ms;
    if (period == last || period + 1 == last) return;  // the clock may jitter
    // If the clock was set back, the difference wraps, which fills the bucket.
    const auto gained = static_cast<int64_t>(std::min<uint64_t>(period - last, tokens_max + 1));
    tokens_ = std::min(tokens_ + gained, tokens_max);
    refilled_ms_ = now_ms;
  }

  int64_t tokens_ = tokens_max;
  uint64_t refilled_ms_ = 0, started_ms_ = 0, lone_batches_ = 0;
};

}  // namespace dunlin
