// The clocks of history and spans, which are read on any thread.
#pragma once

#include <chrono>
#include <cstdint>

namespace dunlin::operate {

inline int64_t wall_clock_us() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds(1);
}
inline uint64_t steady_clock_ms() {
  return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

}  // namespace dunlin::operate
