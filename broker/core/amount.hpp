// A number of messages with their size, and the marks at which a queue slows its publishers.
#pragma once

#include <algorithm>
#include <cstdint>

namespace dunlin::core {

struct amount {
  uint64_t messages = 0, bytes = 0;

  amount& operator+=(const amount& more) {
    messages += more.messages;
    bytes += more.bytes;
    return *this;
  }
  // Stops at zero.
  amount operator-(const amount& less) const {
    return {messages - std::min(messages, less.messages), bytes - std::min(bytes, less.bytes)};
  }
  amount operator/(uint64_t parts) const { return {messages / parts, bytes / parts}; }
  bool exceeds(const amount& limit) const {
    return messages > limit.messages || bytes > limit.bytes;
  }
  bool reaches(const amount& limit) const {
    return messages >= limit.messages || bytes >= limit.bytes;
  }
};

// Leaves room for sums.
inline constexpr amount unlimited{uint64_t{1} << 60, uint64_t{1} << 60};

// Back-pressure begins above half of a queue's capacity, and ends at this length.
inline amount low_mark(const amount& capacity) {
  constexpr amount gap_max{4096, uint64_t{1} << 20};
  const amount half = capacity / 2;
  return half - amount{std::min((half.messages + 1) / 2, gap_max.messages),
                       std::min(half.bytes / 2, gap_max.bytes)};
}

}  // namespace dunlin::core
