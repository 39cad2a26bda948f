// The pacer's interval for messages, unless store.postgresql.batch_interval_ms is set. Pure.
//
// It grows with the number of nodes, so that a cluster of up to ten starts at most 500 batches of a
// kind per second. It also grows while calls take longer than their recent minimum: they then wait
// for the database's CPU, and more calls would only wait longer. Distance and the time of a sync
// are part of the minimum, so they do not count.
#pragma once

#include <algorithm>
#include <cstdint>

namespace dunlin::inbox {

class batch_interval {
 public:
  void note_call(uint64_t took_ms) {
    const auto took = static_cast<double>(took_ms);
    least_ms_ = std::min(took, least_ms_ + (took - least_ms_) / 1024);
    excess_ms_ += (std::min(took - least_ms_, excess_ms_max) - excess_ms_) / 32;
  }

  uint64_t ms(uint64_t nodes, uint64_t most_ms) const {
    return std::min(most_ms, std::max(2 * nodes, static_cast<uint64_t>(3 * excess_ms_)));
  }

 private:
  static constexpr double excess_ms_max = 20;  // of one call, so that an outage is soon forgotten

  double least_ms_ = 1000, excess_ms_ = 0;
};

}  // namespace dunlin::inbox
