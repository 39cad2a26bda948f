// Counts messages and bytes, published, sent and dropped, for each topic filter of topics.metrics.
//
// Used by shards, on every reactor; each reactor has counters of its own. A shard asks once for
// each topic which filters match, and counts by that mask, so no filter is matched for a message.
//   const uint64_t mask = meters.match("a/b");
//   if (mask != 0) meters.published(reactor, mask, payload_bytes, copies);
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/counters.hpp"

namespace dunlin::metrics {

struct topic_meter {
  relaxed_counter in, in_bytes;    // published
  relaxed_counter out, out_bytes;  // copies for receivers
  relaxed_counter dropped;         // copies that reached nobody
};

class topic_meters {
 public:
  static constexpr size_t filters_max = 64, reactors_max = 256;

  explicit topic_meters(std::vector<std::string> filters);

  const std::vector<std::string>& filters() const { return filters_; }
  uint64_t match(std::string_view topic) const;

  // Counts one published message and its copies. Only the reactor with this index may call it.
  void published(size_t reactor, uint64_t mask, size_t bytes, size_t copies);
  void dropped(size_t reactor, uint64_t mask, size_t copies = 1);

  struct reading {
    std::string_view filter;
    uint64_t in = 0, in_bytes = 0, out = 0, out_bytes = 0, dropped = 0;
  };
  std::vector<reading> read() const;

 private:
  using block = std::array<topic_meter, filters_max>;
  block& of(size_t reactor);

  std::vector<std::string> filters_;
  std::array<std::unique_ptr<block>, reactors_max> owned_;
  std::array<std::atomic<block*>, reactors_max> blocks_{};
};

// The counters as Prometheus text.
std::string render(const topic_meters& m);

}  // namespace dunlin::metrics
