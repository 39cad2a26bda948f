// When a receiver's queue has a gate (queue_gate.hpp), and what the gate learns of it. Pure.
// Sessions, the queues of groups and PostgreSQL's writer each supply the facts.
//
// A gate begins when the queue has grown by half of its capacity, and ends when it is short again
// and nobody waits. It outlasts a receiver that has kept the minimum rate, so that a restart of the
// receiver or the node loses nothing.
//
//   if (!life && gate_life::begins(facts)) life.emplace(facts, rule);
//   gate.update(life->measure(facts));
//   if (!life->continues(publishers, stall_ms)) life.reset();
#pragma once

#include <cstdint>
#include <optional>

#include "broker/core/queue_gate.hpp"

namespace dunlin::core {

class gate_life {
 public:
  struct facts {
    uint64_t now_ms = 0;
    amount length = {}, base = {}, capacity = {};  // see queue_room.hpp
    uint64_t finished = 0;                         // messages that only take room in the length
    uint64_t sent = 0, acknowledged = 0;           // messages so far
    std::optional<amount> drained = {};            // none: it follows from note_arrival()
    bool is_away = false;
    bool lacks_room = false;  // messages wait in front of the queue
    bool is_closed = false;   // as in queue_gate::sample

    amount growth() const { return length - base; }
  };
  struct publishers {
    bool wait = false;
    bool are_slowed = false;  // some have waited within the last second
  };
  // Whether the gate stays when its receiver leaves.
  enum class outlasts : uint8_t { if_it_slows, always };

  // For a receiver that is connected, keeps up, and may slow its publishers.
  static bool begins(const facts& f) { return f.lacks_room || f.growth().exceeds(f.capacity / 2); }
  static bool is_short(const facts& f) {
    return !f.lacks_room && !f.growth().exceeds(low_mark(f.capacity));
  }

  gate_life(const facts& first, outlasts rule);
  // The node has started, and the receiver was setting the rate when the last process ended.
  void resume();

  void note_arrival(const amount& a) { undrained_ += a; }
  // The length is now that of something else, so its change says nothing about draining.
  void restart_measurement(const amount& length) { undrained_ = length; }
  const queue_gate::sample& measure(const facts& f);
  const queue_gate::sample& last_sample() const { return sample_; }
  // Since a message last left the queue.
  uint64_t stood_ms() const { return last_.now_ms - sent_ms_; }

  // By the last measurement. `stall_ms`: limits.receiver_stall_ms.
  bool continues(const publishers& p, uint64_t stall_ms) const;
  // Whether the gate would slow its publishers while the receiver is away.
  bool outlasts_receiver(uint64_t stall_ms) const;
  // Whether the node's next process must resume() the gate.
  bool sets_rate(const publishers& p) const { return p.are_slowed && may_stop_publishers(); }

 private:
  bool may_stop_publishers() const {
    return has_kept_minimum_ && has_shown_minimum_ && departures_ <= 1;
  }
  void measure_connection(const queue_gate::sample& s, uint64_t acknowledged);

  facts last_;
  queue_gate::sample sample_;
  amount undrained_;  // the length at the last sample, and what has arrived since
  uint64_t sent_ms_;
  uint64_t connected_ms_ = 0, acknowledged_ = 0, away_ms_ = 0;
  uint32_t departures_ = 0;  // since the queue was last below half
  outlasts rule_;
  bool has_just_left_ = false;
  bool has_kept_minimum_ = true;    // until the contrary is measured
  bool is_settled_ = false;         // that no longer changes
  bool has_shown_minimum_ = false;  // by its acknowledgements
  bool is_resumed_ = false;         // from resume() until the receiver connects
};

}  // namespace dunlin::core
