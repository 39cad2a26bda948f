// The queues and groups that lag: they are over half full, and their receivers keep up. The writer
// adds to each at the rate of a core::queue_gate, so its publishers wait. A part of the writer.
//
// An append reports that a queue lags. Probes then measure what it drains, until it is short again.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "broker/core/queue_gate.hpp"
#include "broker/modes/postgresql/inbox/coordinator.hpp"
#include "runtime/waits.hpp"

namespace dunlin::inbox {

class back_pressure {
 public:
  explicit back_pressure(coordinator& c) : co_(c) {}

  // After each append.
  void committed(const std::vector<key>& lagging);
  bool holds(const key& id) const { return !queues_.empty() && is_held(id); }
  void flush(const queue_limits& limits);
  // Resumes the source at once, if it waits for this queue.
  void dismiss(const key& id, uint64_t source);

  // -- these need holds(id) --
  // Whether one message may go into the present append.
  bool try_add(const key& id, uint64_t bytes, bool needs_credit);
  bool is_nearly_full(const key& id) const;
  // Without a cost, the source waits only for room.
  void wait(const key& id, uint64_t source, const core::amount& cost,
            core::queue_gate::resume then);
  void hold(const key& id, const std::shared_ptr<core::held_rule>& rule);

 private:
  static constexpr uint64_t probe_interval_ms = 10, unawaited_probe_interval_ms = 1000;

  struct waiter {
    uint64_t source = 0;
    core::queue_gate::resume resume;
  };
  struct lag {
    lagging_queue last = {};
    std::optional<core::queue_gate> gate = {};  // from the first probe on, as the next one
    std::optional<metrics::wait_gauge> gauge = {};
    uint64_t stood_ms = 0;      // since it last drained
    core::amount room = {};     // for this node, until the next probe
    core::amount writing = {};  // in the present append
    core::amount written = {};  // committed since the last probe
    std::vector<waiter> awaiting_room = {};
    uint64_t measured_ms = 0, drained = 0;  // messages since then
    bool is_crowded = false;                // see node_context::crowded_queues

    size_t waiting() const { return (gate ? gate->waiting() : 0) + awaiting_room.size(); }
    bool has_room() const { return room.messages > 0 && room.bytes > 0; }
  };
  bool is_held(const key& id) const;
  void probed(const std::vector<key>& ids, const std::vector<lagging_queue>& found);
  void measure_shares(lag& q, uint64_t drained);
  void set_crowded(lag& q, bool is_crowded);
  bool update(lag& q, const lagging_queue& found, uint64_t step_ms);

  coordinator& co_;
  std::map<key, lag> queues_;
  uint64_t probed_ms_ = 0;
  bool is_probing_ = false, is_awaited_ = false;
  bool had_small_shares_ = true;  // at the last measurement; assumed for the next queue that lags
};

}  // namespace dunlin::inbox
