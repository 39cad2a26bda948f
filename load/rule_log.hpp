// Which messages of a run an outbound rule has delivered, for the publishers of all workers.
//
// Written by one thread, that of the queue reader or of the webhook; read after it has ended.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "load/histogram.hpp"
#include "load/options.hpp"
#include "load/run_state.hpp"
#include "load/stream_check.hpp"

namespace dunlin::load {

class rule_log {
 public:
  // `state` is that of worker 0. Its `from_rule` counts each message once.
  rule_log(const options& o, run_state& state);

  void note(std::string_view payload);
  // The body of a webhook request. False if it is not one.
  bool note_batch(std::string_view json);

  // Those of worker 0, then those of worker 1, and so on.
  const std::vector<stream_check>& publishers() const { return publishers_; }
  uint64_t foreign() const { return foreign_; }
  uint64_t wrong_size() const { return wrong_size_; }
  const histogram& latency() const { return latency_; }

 private:
  const options& options_;
  run_state& state_;
  std::vector<stream_check> publishers_;
  uint64_t foreign_ = 0, wrong_size_ = 0;
  histogram latency_;
};

}  // namespace dunlin::load
