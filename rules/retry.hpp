// How long a rule waits before it tries again: retry_min_ms, then twice as long each time, at most
// retry_max_ms.
//
//   auto wait = retry_wait(rule, 3);  // after the third failure: four times retry_min_ms
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "proto/config.pb.h"

namespace dunlin::rules {

inline std::chrono::milliseconds retry_max(const proto::Rule& r) {
  return std::chrono::milliseconds(r.retry_max_ms());
}

// `first` after one failure, and twice as long after each further one.
inline std::chrono::milliseconds doubled_wait(std::chrono::milliseconds first, uint32_t failures,
                                              std::chrono::milliseconds longest) {
  for (uint32_t i = 1; i < failures && first < longest; ++i) first *= 2;
  return std::min(first, longest);
}

inline std::chrono::milliseconds retry_wait(const proto::Rule& r, uint32_t failures,
                                            std::chrono::milliseconds at_least = {}) {
  return doubled_wait(std::max(std::chrono::milliseconds(r.retry_min_ms()), at_least), failures,
                      std::max(retry_max(r), at_least));
}

// Spaces a rule's batches so that it keeps messages_per_second_max.
class pacer {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  // A twentieth of the rate, so that no second has noticeably more than its share.
  static uint32_t batch_max(const proto::Rule& r) {
    const uint32_t rate = r.messages_per_second_max();
    return rate == 0 ? UINT32_MAX : std::max(1u, rate / 20);
  }
  void add(const proto::Rule& r, size_t messages, time_point now) {
    if (r.messages_per_second_max() == 0) return;
    // A timer that fires a little late does not lower the rate.
    next_ = std::max(next_, now - std::chrono::milliseconds(20)) +
            std::chrono::nanoseconds(messages * 1'000'000'000 / r.messages_per_second_max());
  }
  time_point next() const { return next_; }  // the earliest time for another batch

 private:
  time_point next_ = time_point::min();
};

}  // namespace dunlin::rules
