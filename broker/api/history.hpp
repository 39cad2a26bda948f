// The numbers of a node over the last hour, one sample each 10 s. Prometheus keeps longer ones.
//
//   history h;
//   h.add({.connections = 3, .received = 100}, now_ms);   // counters since the start
//   h.show();                                             // rates
#pragma once

#include <cstdint>
#include <deque>
#include <mutex>
#include <vector>

#include "proto/api.pb.h"

namespace dunlin::api {

struct node_totals {
  int64_t connections = 0, sessions = 0, queued = 0;
  uint64_t received = 0, sent = 0, dropped = 0;  // since the start
  uint64_t memory_bytes = 0;
  double rules_lag = 0;
  double cpu_s = 0;  // since the start
};

class history {
 public:
  static constexpr int64_t every_ms = 10'000;
  static constexpr size_t samples_max = 360;

  void add(const node_totals& now, int64_t now_ms);
  History show(size_t most = samples_max) const;  // the latest samples

  struct rates {
    double received = 0, sent = 0;  // per second
  };
  void measure_rates(const node_totals& now, int64_t now_ms);
  rates last_rates() const;  // between the last two measurements

 private:
  mutable std::mutex mutex_;
  std::deque<Sample> samples_;
  node_totals last_;
  int64_t last_ms_ = 0;  // 0: none yet
  node_totals measured_;
  int64_t measured_ms_ = 0;
  rates rates_;
};

// Adds up each node's latest sample, then those before them, and so on. So every sample counts
// once, whatever the nodes' clocks say. The times are those of the longest history.
History sum_histories(const std::vector<History>& nodes, size_t most);

}  // namespace dunlin::api
