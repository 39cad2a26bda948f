// What an outbound rule may send while its backend stores messages without flushing or replicating
// them (queue_result::unreplicated). Pure.
//
// Each attempt then leaves a copy that consumers can see. So the rule sends one message, the probe,
// and nothing else until the backend confirms it.
//
//   if (!wait.active()) wait.begin(id);
//   if (wait.is_probe(id)) wait.probe_failed(rule, result, now);
//   if (wait.allows(id) && now >= wait.due()) send(id);
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "proto/config.pb.h"
#include "rules/queue/message_queue.hpp"
#include "rules/retry.hpp"

namespace dunlin::rules {

class replica_wait {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  bool active() const { return active_; }
  bool is_probe(uint64_t request) const { return probe_ == request; }
  // `request`: the ID of an open request, or of the next one.
  bool allows(uint64_t request) const { return probe_ == 0 || probe_ == request; }
  time_point due() const { return due_; }  // the earliest time for the next attempt

  void begin(uint64_t probe) {
    active_ = true;
    probe_ = probe;
  }
  void sent(uint64_t request) {
    if (active_) probe_ = request;
  }
  void probe_failed(const proto::Rule& rule, const queue_result& result, time_point now) {
    ++failures_;
    const uint32_t step = failures_ - std::min(failures_, result.queues_in_turn);
    // Any other error has stored no copy, and may be the failover that ends the wait.
    const bool may_be_stored = result.unreplicated || result.timed_out;
    const auto longest = may_be_stored ? std::max(retry_max(rule), interval_max) : retry_max(rule);
    due_ =
        now + std::max(doubled_wait(std::chrono::milliseconds(rule.retry_min_ms()), step, longest),
                       result.retry_after);
  }
  // Another message replaces a probe that has expired or become a dead letter.
  void request_ended(uint64_t request) {
    if (probe_ != request) return;
    probe_ = 0;
    due_ = time_point::min();
  }

 private:
  static constexpr std::chrono::milliseconds interval_max{60'000};

  bool active_ = false;
  uint64_t probe_ = 0;  // the ID of its request; 0: none
  uint32_t failures_ = 0;
  time_point due_ = time_point::min();
};

}  // namespace dunlin::rules
