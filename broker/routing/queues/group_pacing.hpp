// The back-pressure of a group's queue. A part of group_queue.
//
// The rules are those of a session (core/gate_life.hpp), with all members in the place of its
// client.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "broker/core/client_pace.hpp"
#include "broker/core/gate_life.hpp"
#include "broker/routing/admission/gate_listing.hpp"
#include "broker/routing/queues/directory.hpp"

namespace dunlin {

class group_pacing {
 public:
  struct facts {
    core::gate_life::facts queue = {};  // it is away while no member is connected
    core::amount arrived = {};          // since the last call
    bool waits_for_members = false;
    bool gets_messages = false;  // false: new ones go directly to the members
  };

  group_pacing(net::reactor& home, routing_context& n, const group_name& g, receiver_status& s)
      : home_(home), node_(n), group_(g), status_(s) {}

  // Whether messages that do not fit may wait, because their publishers are slowed down.
  bool holds_publishers(bool is_connected) const;
  bool has_gate() const { return gate_.has_value(); }
  // As in store::head. If that was so when the last process ended, resume() restores the gate.
  bool sets_rate() const { return sets_rate_; }
  void resume() { sets_rate_ = true; }
  // After each change, and in each tick of the timer wheel while it has a gate.
  void update(const facts& f);
  // After update(), for an inbound rule whose batch is in the queue.
  void pause(const rule_pause& p, const core::amount& cost);

 private:
  struct gate {
    gate(admission_port& port, gate_listing::receiver r, const core::gate_life::facts& first)
        : life(first, core::gate_life::outlasts::always),
          listing(port, std::move(r), life.last_sample()) {}

    core::gate_life life;
    gate_listing listing;
    std::vector<std::shared_ptr<core::held_rule>> rules;
  };

  bool needs_gate(const facts& f) const;
  void begin_gate(const facts& f);
  void release_publishers();

  net::reactor& home_;
  routing_context& node_;
  const group_name& group_;
  receiver_status& status_;
  core::client_pace pace_;
  std::optional<gate> gate_;
  bool sets_rate_ = false;
};

}  // namespace dunlin
