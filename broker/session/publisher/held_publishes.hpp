// The messages of one connection that wait for admission (routing/admission/admission.hpp), and the
// credit that gates have granted them. A part of admission_wait.
//
// Later messages wait behind a held one. Each has its slot in core::incoming from the start, which
// keeps the order of PUBACKs, Receive Maximum and the detection of repeats. The slots stay open
// until their messages are routed.
//
//   held.add(std::move(msg), slot, gates);
//   incoming.end_read(batches, held.end_read(incoming.open_slots()));
//   if (held.take(grant)) while (held.is_first_admitted()) route(held.pop());
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/inlined_vector.h>

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string_view>

#include "broker/core/ring.hpp"
#include "broker/routing/admission/gate_status.hpp"
#include "broker/session/base.hpp"

namespace dunlin {

class held_publishes {
 public:
  struct message {
    mqtt::message_ptr msg;
    uint32_t slot = 0;  // its open slot; with QoS 0 the next one
    uint32_t delay_s = 0;
    uint16_t qos2_id = 0;     // as in publish_item
    bool only_rules = false;  // the sessions have it already
    bool has_begun = false;   // an earlier connection has sent it, with some effect
  };

  explicit held_publishes(session_base& s);
  held_publishes(const held_publishes&) = delete;
  held_publishes& operator=(const held_publishes&) = delete;

  static bool speaks_mqtt5(session_base& s);
  // The gates that a QoS 1 or 2 message of this session has to pass. Valid until the next call.
  static std::span<const gate_ptr> gates_for(session_base& s, const mqtt::message& m);
  // The read has ended, in which gates_for() may have been called.
  static void forget_gates();

  // Returns the new entry, for its other members.
  message& add(mqtt::message_ptr&& msg, uint32_t slot, std::span<const gate_ptr> gates);
  // Asks for the new messages. Returns how many of the open slots precede the first held message.
  uint32_t end_read(uint32_t open_slots);
  // False: it is for an earlier connection.
  bool take(const granted& g);
  // From now on, no message needs credit.
  void admit_all() { admits_all_ = true; }

  bool empty() const { return all_.empty(); }
  bool has_topic(std::string_view topic);
  bool has_qos0() const;
  bool matches(std::string_view filter, bool only_retained) const;
  // Whether the node should stop reading from the client.
  bool is_full();
  // The node reads the client again, after this or any other reason not to.
  void note_reading();

  // -- the first message --
  bool is_first_admitted() const;
  // It has waited for a rule for longer than limits.rule_timeout_ms, and can be refused.
  bool is_first_overdue() const;
  // The connection ends. True: it is forgotten, because a receiver is blocked, or because it has
  // waited long for one that is nearly full.
  bool may_forget_first(bool is_taken_over);
  bool may_discard_first() const;
  enum class fate : uint8_t {
    routed,
    discarded,  // forgotten or refused
  };
  message pop(fate f);

 private:
  struct account {
    gate_ptr gate;
    core::amount held = {};
    uint64_t credit = 0;        // messages
    core::amount unasked = {};  // of `held`
    uint64_t overasked = 0;     // messages that were discarded after they had been asked for
    std::optional<bool> has_spare = {};  // at the connection's end
    core::amount unpaid = {};            // routed then, without credit
  };
  // Consecutive messages of one read that need the same gates.
  struct batch {
    uint64_t since_ms = 0;
    uint32_t messages = 0;
    absl::InlinedVector<account*, 1> accounts = {};
  };

  batch& batch_for(std::span<const gate_ptr> gates);
  const batch& first_batch() const { return batches_[0]; }
  void ask(account& a);
  void close(account& a);
  uint64_t first_waited_ms() const;
  void look_for_overdue();

  session_base& session_;
  const uint64_t ticket_;
  core::ring<message> all_;
  core::ring<batch> batches_;
  std::map<uint64_t, account> accounts_;  // by the ID of the gate
  std::vector<uint64_t> unasked_;         // those IDs
  uint64_t bytes_ = 0;
  uint32_t ended_slots_ = 0;  // `slot` counts from the first of them
  // How many messages have each hash of a topic. Only once the client has published at QoS 0.
  std::optional<absl::flat_hash_map<size_t, uint32_t>> topics_;
  uint64_t unread_ms_ = 0;     // when the node last could not have seen the client leave
  uint64_t responded_ms_ = 0;  // the first response since present_ms_; 0: none
  uint64_t present_ms_ = 0;    // the client has survived a response of this time
  bool was_full_ = false, admits_all_ = false;
  bool is_in_read_ = false;  // the last batch is of the present read
  net::member_timer<&held_publishes::look_for_overdue> timer_{*this};
};

}  // namespace dunlin
