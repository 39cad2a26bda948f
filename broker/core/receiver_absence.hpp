// Whether a receiver that has left keeps its gate, so that a restart loses nothing. Pure.
//
//   absence.update({.now_ms = now, .length = length, .capacity = capacity, .is_away = true}, 0);
//   if (!absence.keeps_gate(stall_ms)) ...
#pragma once

#include <cstdint>

#include "broker/core/queue_gate.hpp"

namespace dunlin::core {

class receiver_absence {
 public:
  explicit receiver_absence(const queue_gate::sample& first);

  // The node has started, and the receiver was setting the rate when the last process ended.
  void resume();
  // `acknowledged`: messages since the last sample. A window drains the queue without that.
  void update(const queue_gate::sample& s, uint64_t acknowledged);
  bool keeps_gate(uint64_t stall_ms) const;
  // Whether it would keep its gate even with a full queue.
  bool may_stop_publishers() const {
    return has_kept_minimum_ && has_shown_minimum_ && departures_ <= 1;
  }
  // From resume() until it connects. Its gate is needed although no publisher waits yet.
  bool is_resumed() const { return is_resumed_; }
  // False if the receiver has connected to a long queue, and not reached the minimum rate since.
  bool has_kept_minimum() const { return has_kept_minimum_; }

 private:
  void measure_connection(const queue_gate::sample& s, uint64_t acknowledged);

  queue_gate::sample last_;
  uint64_t connected_ms_ = 0, acknowledged_ = 0, away_ms_ = 0;
  uint32_t departures_ = 0;         // since the queue was last below half
  bool has_kept_minimum_ = true;    // until the contrary is measured
  bool is_settled_ = false;         // that no longer changes
  bool has_shown_minimum_ = false;  // by its acknowledgements
  bool is_resumed_ = false;
};

}  // namespace dunlin::core
