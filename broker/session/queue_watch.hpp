// What a connection has from the first time that its output is full, or its queue a quarter full.
// A part of `deliveries`; publisher_flow.cpp has the logic.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "broker/core/client_pace.hpp"
#include "broker/core/queue_room.hpp"
#include "broker/core/receiver_absence.hpp"
#include "broker/routing/admission/gate_listing.hpp"
#include "broker/session/deliveries.hpp"

namespace dunlin {

// While the queue has a gate. It can outlast the connection.
struct deliveries::pacing {
  pacing(deliveries& d, admission_port& port, const receiver_status& s,
         const core::queue_gate::sample& first)
      : gate(port, {.name = std::string(s.client_id.view()), .session = &s}, first),
        absence(first),
        timer(d),
        undrained(d.length()) {}

  gate_listing gate;
  core::receiver_absence absence;
  net::member_timer<&deliveries::on_pacing_timer> timer;
  amount undrained;                     // the length at the last sample, and what has arrived since
  uint64_t sent = 0, sent_ms = 0;       // messages from the queue, and when the last one left
  uint64_t acknowledged = 0;            // messages, at the last sample
  bool is_of_output = false;            // the last sample was
  std::optional<size_t> subscriptions;  // a hash of those that the gate has
};

struct deliveries::queue_watch {
  explicit queue_watch(deliveries& d) : grace_period(d) {}

  // The time in which the client of a session that holds publishers has to show that it keeps up.
  net::member_timer<&deliveries::end_grace_period> grace_period;
  uint64_t taken = 0;  // bytes that the connection had taken when it began
  core::client_pace pace;
  core::queue_base base;
  bool feeds_itself = false;  // the client has published to one of its own subscriptions
  size_t held_packets = 0;    // see note_held_packets()
  // While it blocks, messages that were published at QoS 1 or 2 have come to be sent at QoS 0.
  bool has_downgraded = false;
  bool output_needs_gate = false;  // they have kept its output full for a grace period
  std::optional<pacing> paced;

  // Messages that wait for room in the queue. They still count in receiver_status::arriving.
  struct arrival {
    core::delivery what;
    std::shared_ptr<const delivery_reports> reports;  // null: none
  };
  std::deque<arrival> waiting;
  uint64_t waiting_bytes = 0;
};

}  // namespace dunlin
