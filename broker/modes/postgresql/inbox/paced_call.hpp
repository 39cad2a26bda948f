// Applies base/batch_pacer.hpp to one kind of call of the coordinator.
//
//   void flush() { if (!waiting_.empty() && pace_.try_start(waiting_.size(), false)) send(); }
#pragma once

#include "base/batch_pacer.hpp"
#include "broker/modes/postgresql/inbox/batch_interval.hpp"
#include "broker/modes/postgresql/inbox/coordinator.hpp"

namespace dunlin::inbox {

class paced_call {
 public:
  // For messages (batch_interval.hpp).
  explicit paced_call(coordinator& c) : co_(c) {}
  // So many batches may start in each store.postgresql.batch_interval_ms.
  paced_call(coordinator& c, uint32_t per_interval) : co_(c), per_interval_(per_interval) {}

  // False: the batch has to wait, and the coordinator flushes its parts again when it may start.
  bool try_start(size_t requests, bool is_urgent);
  // The same, but it takes no token.
  bool could_start();
  void note_commit(uint64_t sent_ms) { interval_.note_call(co_.home().now_ms() - sent_ms); }

 private:
  batch_pacer::batch batch_of(size_t requests, bool is_urgent) const;
  uint64_t interval_ms() const;
  uint64_t wall_ms() const;
  bool is_due(uint64_t wait_ms);

  coordinator& co_;
  const uint32_t per_interval_ = 0;  // 0: for messages
  batch_pacer pacer_;
  batch_interval interval_;
  bool has_timer_ = false;
};

}  // namespace dunlin::inbox
