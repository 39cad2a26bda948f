// The rate at which a crowded receiver admits messages, and who gets them. Pure.
//
// Each sample of the receiver's queue earns credit, separately in messages and in bytes:
//
//   full                0
//   above the low mark  0.9 × drained, so that the queue shrinks while its publishers keep moving
//   below it            2 × drained + (low mark − length) × time ÷ 256 ms
//
// A receiver that is away earns at its last rate. One that stands, perhaps because it awaits its
// own PUBACKs, gets an overdraft at the minimum rate. Each node that writes to the queue has a
// gate, with an equal part of the credit, and with what the others leave unused.
//
// While there is credit, the waiting sources get whole messages in rotation. Credit can go
// negative, so a message of any size passes. A new source enters at an arbitrary place: at the end
// of a long rotation, each would be served just after it has given up.
//
// For example, a backend takes 1,500 messages a second from a long queue, and 2,000 devices wait.
// The gate admits 1,350 a second, one for each device every 1.5 s.
//
//   gate.ask(source, {20, 4000}, [](uint64_t messages, bool is_last) { ... });
//   gate.update({.now_ms = now, .length = length, .capacity = capacity, .drained = drained});
#pragma once

#include <absl/container/node_hash_map.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "base/completion_guard.hpp"
#include "broker/core/amount.hpp"
#include "broker/core/client_pace.hpp"

namespace dunlin::core {

// An inbound rule whose last batch is in the queue already. It receives nothing while it is held.
// The receiver owns it, and the gate releases it on another thread.
class held_rule {
 public:
  held_rule(completion_guard hold, const amount& batch) : cost(batch), hold_(std::move(hold)) {}

  void release() {
    if (!is_released_.exchange(true)) hold_.reset();
  }
  bool is_released() const { return is_released_.load(); }

  const amount cost;
  std::atomic<bool> is_at_gate{false};

 private:
  completion_guard hold_;
  std::atomic<bool> is_released_{false};
};

class queue_gate {
 public:
  static constexpr double usual_share = 0.9;                               // of what it drains
  static constexpr amount minimum_rate{1, client_pace::bytes_per_ms_min};  // in a millisecond
  static constexpr uint64_t overdraft_after_ms = 250;  // in which nothing has drained

  struct sample {
    uint64_t now_ms = 0;
    amount length = {}, capacity = {};
    amount drained = {};        // since the last sample
    bool is_away = false;       // the receiver has left, so the last rate continues
    bool stands = false;        // what has drained has only passed the queue
    bool may_overflow = false;  // overdrafts continue even if the queue is full
    bool is_closed = false;     // it can take nothing now, whatever its length
    bool allows_overdraft = true;
    uint32_t nodes = 1;  // that have a gate for it

    bool is_full() const { return is_closed || length.reaches(capacity); }
  };
  // Gets a part of a request, or the rest of it. Must not call the gate.
  using grant = std::function<void(uint64_t messages, bool is_last)>;

  explicit queue_gate(const sample& first) : last_(first), drained_ms_(first.now_ms) {}
  queue_gate(const queue_gate&) = delete;
  queue_gate& operator=(const queue_gate&) = delete;

  void update(const sample& s);
  // The requests of one source are granted in their order. One without a cost waits only for a
  // sample of a queue that is not full.
  void ask(uint64_t source, const amount& cost, grant then);
  // Releases the rule when its batch is paid for, and the queue has room for its next ones.
  void hold(const std::shared_ptr<held_rule>& rule);
  // The source has left.
  struct departure {
    uint64_t unused_messages = 0;  // of its credit
    amount unpaid = {};            // routed without credit
    bool owes = false;             // the queue lacked room for that, so later credit pays for it
  };
  void withdraw(uint64_t source, const departure& d);
  // Grants everything, because the gate ends. Rules stay held.
  void open();

  const sample& last() const { return last_; }
  size_t waiting() const { return sources_.size() + paid_rules_.size() + awaiting_room_.size(); }
  // Whether somebody has waited within the last second.
  bool is_slowing() const { return waiting() > 0 || last_.now_ms < slows_until_ms_; }
  uint64_t oldest_wait_ms() const;               // searches all sources
  uint64_t granted() const { return granted_; }  // messages so far

 private:
  // One of the two limits of a queue.
  struct account {
    double credit = 0;
    double unused = 0;      // of the credit of all nodes
    double in_transit = 0;  // granted, and not seen in the queue yet
    double unpaid = 0;      // what all nodes may be adding without credit
    double debt = 0;        // of sources that have left
    double overdraft = 0;   // given while nothing drained, and repaid from what drains later
    double ceiling = 0;     // the length at which overdrafts end
    double earned = 0;      // within measured_ms_

    void spend(double cost) {
      credit -= cost;
      in_transit += cost;
    }
  };
  struct request {
    amount cost;  // of what is left
    grant then;
    uint64_t since_ms = 0;
  };
  using rotation = std::multimap<double, uint64_t>;  // sources by their place; one round adds 1
  struct source {
    std::list<request> requests;
    rotation::iterator turn;
  };
  using unit = uint64_t amount::*;

  uint64_t overdraft_ms(const sample& s);
  void earn(account& a, unit u, const sample& s, uint64_t overdraft_ms) const;
  void share_among_nodes(account& a, unit u, const sample& s, double income) const;
  double turn_size(const account& a, unit u, double most) const;
  void serve();
  void serve(source& s);
  void release_rules();

  sample last_;
  account messages_, bytes_;
  double measured_ms_ = 0;
  uint64_t drained_ms_;  // when it last drained or overdrew
  uint64_t overdrawn_ms_ = 0, slows_until_ms_ = 0, granted_ = 0;
  absl::node_hash_map<uint64_t, source> sources_;
  rotation turns_;
  double place_ = 0, entry_ = 0;  // of the last turn; how far behind it the last source entered
  std::vector<grant> awaiting_room_;
  std::vector<std::weak_ptr<held_rule>> paid_rules_;
};

}  // namespace dunlin::core
