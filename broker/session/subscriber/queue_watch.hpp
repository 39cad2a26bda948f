// The effect that a session's client has on its publishers. A part of `deliveries`, from the first
// time that the connection's output is full, or the queue a quarter full.
//
// While the output is full, publishers wait for their acknowledgements. While the queue is half
// full, it has a gate (routing/admission/admission.hpp), which can outlast the connection. What
// does not fit waits in front of the queue. So a client that keeps up loses nothing, however many
// publishers it has. core/flow_state.hpp has the states. All this applies to what a stored queue
// has above its base (core/queue_room.hpp).
//
// A client keeps up if it takes limits.output_low_bytes in every limits.slow_grace_ms. With a long
// queue, core::client_pace is enough, and it alone decides for a client that limits.back_pressure
// excludes. Any other client is slow: nobody waits for it.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "broker/core/client_pace.hpp"
#include "broker/core/flow_state.hpp"
#include "broker/core/queue_room.hpp"
#include "broker/session/client_host.hpp"
#include "broker/session/subscriber/session_gate.hpp"

namespace dunlin {

class queue_watch {
 public:
  explicit queue_watch(client_host& s) : session_(s) {}

  const core::amount& base() const { return base_.value(); }
  gate_listing* gate() { return gate_ ? &gate_->listing() : nullptr; }
  core::client_pace& pace() { return pace_; }
  bool keeps_up() const { return !pace_.is_slow() || !session_.status().is_slow(); }

  // -- the state --
  // For a queue that has grown while nobody measured it.
  void begin_base();
  void update_base();
  // For a connected client, whose queue has this length.
  void update(core::amount length);
  void report_to_gate();
  void enter(core::flow_state next);
  // At startup: the session has its gate again.
  void resume();
  // True: the gate stays, and so must this object.
  bool disconnect();

  // -- the client's rate --
  void measure_pace(core::amount length);
  // So many PUBLISH and PUBREL packets in the output wait for the node's disk.
  void note_held_packets(size_t count);
  // The client has published to one of its own subscriptions.
  bool feeds_itself() const { return feeds_itself_; }
  void note_own_message() { feeds_itself_ = true; }

  // -- messages that wait for room in the queue. They still count in receiver_status::arriving. --
  void note_arrival(const deliver& d);
  // After the queue has taken them.
  void note_taken();
  bool has_waiting() const { return !waiting_.empty(); }
  // Takes the messages out of `d`. Those with QoS 0 pass a full window, as they pass the queue.
  void set_aside(deliver& d);
  // Passes on the messages that fit, and those that may not wait any longer. The limits of the
  // queue apply to the latter.
  void admit_waiting();
  // Appends the waiting messages of one shared subscription, or of all (0).
  void take_waiting_shared(uint32_t share, std::vector<core::delivery>& to);

 private:
  struct arrival {
    core::delivery what;
    std::shared_ptr<const delivery_reports> reports;  // null: none
  };

  core::gate_life::facts facts() const;
  void store_sets_rate(bool sets_rate);
  void begin_grace_period();
  void end_grace_period();
  void mark_slow();
  void on_tick();

  client_host& session_;
  core::client_pace pace_;
  core::queue_base base_;
  std::optional<session_gate> gate_;
  std::deque<arrival> waiting_;
  uint64_t waiting_bytes_ = 0;
  uint64_t taken_ = 0;  // bytes that the connection had taken when the grace period began
  size_t held_packets_ = 0;
  bool feeds_itself_ = false;
  // While it blocks, messages that were published at QoS 1 or 2 have come to be sent at QoS 0.
  bool has_downgraded_ = false;
  bool output_needs_gate_ = false;  // they have kept its output full for a grace period
  // The time in which the client of a session that holds publishers has to show that it keeps up.
  net::member_timer<&queue_watch::end_grace_period> grace_period_{*this};
  net::member_timer<&queue_watch::on_tick> tick_{*this};  // while it has a gate
};

// Whether messages may wait in front of the queue of a session without a connection.
bool keeps_waiting_offline(session_base& s);

}  // namespace dunlin
