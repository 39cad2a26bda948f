// The gate of a session's queue, and what the session reports to it. A part of queue_watch.
#pragma once

#include <optional>

#include "broker/core/gate_life.hpp"
#include "broker/routing/admission/gate_listing.hpp"
#include "broker/session/base.hpp"

namespace dunlin {

class session_gate {
 public:
  session_gate(session_base& s, const core::gate_life::facts& first);

  gate_listing& listing() { return listing_; }
  core::gate_life& life() { return life_; }
  // The last report was of the connection's output, and not of the queue.
  bool is_of_output() const { return is_of_output_; }
  // QoS 0 messages pass the queue, so its rate alone does not limit the output.
  bool is_flooded() const;

  // `output_needs_gate`: a short queue reports the output. `is_excused`: as in core::client_pace.
  void report(core::gate_life::facts f, bool output_needs_gate, bool is_excused);
  // If the subscriptions have changed.
  void report_interests();
  // By the last report, which was of a session without a connection.
  bool stays_offline() const;
  bool sets_rate() const { return life_.sets_rate(listing_.publishers()); }

 private:
  session_base& session_;
  core::gate_life life_;
  gate_listing listing_;
  bool is_of_output_ = false;
  std::optional<size_t> subscriptions_;  // a hash of those that the gate has
};

}  // namespace dunlin
