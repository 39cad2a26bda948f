// How many errors a request may get before its messages are suspected. Pure.
//
// A backend that is overloaded, or has a quota of requests, fails requests that it accepts later.
// Splitting them would multiply its load. So outbound_core tolerates twice as many errors as
// accepted requests have recently had.
//
//   tolerance.accepted_after(4, now, lasts);
//   if (errors > tolerance.errors(now)) split(request);  // from the ninth error on
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace dunlin::rules {

class failure_tolerance {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  void accepted_after(uint32_t failures, time_point now, std::chrono::milliseconds lasts) {
    // A high tolerance fades when requests pass sooner again.
    errors_ = std::max(std::min(failures, errors_max / 2) * 2, std::max(errors(now), 1u) - 1);
    until_ = now + lasts;
  }
  uint32_t errors(time_point now) const { return now < until_ ? errors_ : 0; }

 private:
  static constexpr uint32_t errors_max = 16;
  uint32_t errors_ = 0;
  time_point until_;
};

}  // namespace dunlin::rules
