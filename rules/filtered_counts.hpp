// The messages that the condition of one rule has kept out. Thread-safe: the shards count them, and
// the rule itself never sees them.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "rules/json_payload.hpp"

namespace dunlin::rules {

class filtered_counts {
 public:
  explicit filtered_counts(std::string id) : rule(std::move(id)) {}

  void add(size_t reactor, filter_reason why) {
    stripes_[reactor % stripes_.size()].counts[static_cast<size_t>(why)].fetch_add(
        1, std::memory_order_relaxed);
  }
  uint64_t total(filter_reason why) const {
    uint64_t sum = 0;
    for (const stripe& s : stripes_) sum += s.counts[static_cast<size_t>(why)].load();
    return sum;
  }
  // True at most once a minute.
  bool may_log(uint64_t now_ms) {
    constexpr uint64_t interval_ms = 60'000;
    uint64_t due_ms = next_log_ms_.load(std::memory_order_relaxed);
    return now_ms >= due_ms && next_log_ms_.compare_exchange_strong(due_ms, now_ms + interval_ms);
  }

  const std::string rule;

 private:
  // A condition may filter nearly every message, so reactors rarely share a cache line.
  struct alignas(64) stripe {
    std::array<std::atomic<uint64_t>, 3> counts{};
  };

  std::atomic<uint64_t> next_log_ms_{0};
  std::array<stripe, 16> stripes_;
};

}  // namespace dunlin::rules
