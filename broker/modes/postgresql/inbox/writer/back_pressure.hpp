// The queues and groups that lag: they are over half full, and their receivers keep up. Each has a
// gate on every node that writes to it (routing/admission/admission.hpp). A part of the writer.
//
// An append reports that a queue lags. Probes then measure what it drains, until it is short again
// and nobody waits. The writer adds to it only as much as it has room for.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "broker/core/gate_life.hpp"
#include "broker/modes/postgresql/inbox/coordinator.hpp"
#include "broker/modes/postgresql/inbox/writer/receivers.hpp"
#include "broker/routing/admission/gate_listing.hpp"

namespace dunlin::inbox {

class back_pressure {
 public:
  explicit back_pressure(coordinator& c) : co_(c) {}

  // After each append. Only then does a node learn that a queue lags, so that append can be dropped
  // if the receiver has returned to a full queue.
  void committed(const std::vector<key>& lagging);
  bool holds(const key& id) const { return !queues_.empty() && is_held(id); }
  void flush(const queue_limits& limits);
  // Resumes the source at once, if it waits for this queue.
  void dismiss(const key& id, uint64_t source);
  // As in gate_listing, if the queue has a gate.
  void charge(const key& id, uint64_t source, const core::amount& cost, completion_guard paid);
  // A gate learns its filters from the messages that reach the queue, or no longer do.
  void forget_former_receivers(const std::shared_ptr<const receivers>& of_topic) {
    if (!by_lookup_.empty()) forget_former(*of_topic);
  }

  // -- these need holds(id) --
  void note_receiver(const key& id, const std::shared_ptr<const receivers>& of_topic);
  // Whether one message may go into the present append.
  bool try_add(const key& id, uint64_t bytes);
  bool is_nearly_full(const key& id) const;
  void await_room(const key& id, uint64_t source, std::function<void()> resume);
  void hold(const key& id, const std::shared_ptr<core::held_rule>& rule);

 private:
  static constexpr uint64_t probe_interval_ms = 10, unawaited_probe_interval_ms = 1000;

  struct waiter {
    uint64_t source = 0;
    std::function<void()> resume;
  };
  struct known_filter {
    gate_interests::filter what;
    uint64_t seen_ms = 0;  // when a message last reached the queue by it
  };
  struct lag {
    lagging_queue last = {};
    std::optional<core::gate_life> life = {};  // from the first probe on
    std::optional<gate_listing> gate = {};     // likewise, while the queue moves
    std::map<key, known_filter> filters = {};  // by lookup::id
    bool gets_p2p = false, has_new_interests = false;
    uint64_t stood_ms = 0;      // since it last drained
    core::amount room = {};     // for this node, until the next probe
    core::amount writing = {};  // in the present append
    std::vector<waiter> awaiting_room = {};

    bool has_room() const { return room.messages > 0 && room.bytes > 0; }
    bool is_awaited() const {
      return !awaiting_room.empty() || (gate && gate->status().is_slowing);
    }
  };
  bool is_held(const key& id) const;
  void forget_former(const receivers& of_topic);
  void forget_filter(const key& id, const key& filter);
  void forget_unused_filters(const key& id);
  static void report_interests(lag& q);
  core::gate_life::facts facts_of(const lag& q, const lagging_queue& found) const;
  bool update(lag& q, const lagging_queue& found, uint64_t step_ms);
  void probed(const std::vector<key>& ids, const std::vector<lagging_queue>& found);

  coordinator& co_;
  std::map<key, lag> queues_;
  std::map<key, std::set<key>> by_lookup_;  // the queues that have this filter
  uint64_t probed_ms_ = 0;
  bool is_probing_ = false, has_news_ = false;
};

}  // namespace dunlin::inbox
