// Admits messages before they are routed. One actor for each node, which owns all gates.
//
// A QoS 1 or 2 message waits for a crowded receiver in its publisher's session, before it has any
// effect. Once routed, it waits for storage and confirmation, but not for a rate. So a client that
// times out and repeats its messages adds no load.
//
//   1. A crowded session, database queue or rule gets a gate, and reports on its queue
//      (gate_listing.hpp). core/queue_gate.hpp turns that into a rate, and has the formula.
//   2. This actor shares a table of the filters that have gates (gate_table.hpp).
//   3. A session holds the messages that match, and asks for them
//      (session/publisher/held_publishes.hpp).
//      It routes each one when all its gates have granted it.
//
// Other publishers have no session in which to wait: the API, inbound rules, and nodes that do not
// admit. They pay afterwards, at the same gates, and so do QoS 0 messages. Their response waits.
//
// A receiver that is full and drops nothing is blocked (`when_blocked`). Its gate decides before
// routing for every publisher: MQTT 5, the API and AMQP are refused; 3.x and inbound rules wait.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "broker/routing/actors.hpp"
#include "broker/routing/admission/crowded_groups.hpp"
#include "broker/routing/admission/listed_gate.hpp"
#include "broker/routing/admission/remote_gates.hpp"
#include "broker/routing/node_context.hpp"
#include "runtime/pinned.hpp"

namespace dunlin {

class admission final : public pinned<admission_actor::base> {
 public:
  admission(caf::actor_config& c, routing_context& n) : pinned(c), node_(n) {}
  const char* name() const override { return "admission"; }
  behavior_type make_behavior() override;
  caf::invoke_message_result consume(caf::mailbox_element& m) override;

  // -- from receivers --
  listed_gate& list(const gate_ptr& status, core::queue_gate::sample first,
                    const receiver_status* session = nullptr);
  // For a receiver that has no gate_listing here: a group, or a session of another node.
  listed_gate& list(const std::string& name, const core::queue_gate::sample& first);
  void unlist(uint64_t id);
  void set_interests(uint64_t id, const gate_interests& i);
  void report(uint64_t id, core::queue_gate::sample s);
  void hold(uint64_t id, const std::shared_ptr<core::held_rule>& rule);

  // -- from publishers --
  // The session gets `granted`. `ticket` names it as a source.
  void ask(uint64_t id, const caf::actor_addr& session, uint64_t ticket, const core::amount& cost);
  void withdraw(uint64_t id, uint64_t ticket, const core::queue_gate::departure& d);
  using when_paid = std::function<void(bool has_waited)>;
  void charge(uint64_t id, uint64_t source, const core::amount& cost, when_paid then);
  void charge(const receiver_status* session, uint64_t source, const core::amount& cost,
              when_paid then);

  crowded_groups& groups() { return groups_; }
  remote_gates& remote() { return remote_; }
  const std::map<uint64_t, listed_gate>& gates() const { return gates_; }
  listed_gate* find(uint64_t id);
  void note_changed_table() { is_table_stale_ = true; }

 private:
  struct due_grant {
    caf::actor_addr session;
    granted what;
  };

  void handled() override;
  void share_table();
  void note_waiters(listed_gate& g);

  routing_context& node_;
  std::map<uint64_t, listed_gate> gates_;
  absl::flat_hash_map<const receiver_status*, uint64_t> sessions_;
  crowded_groups groups_{*this};
  remote_gates remote_{*this, home()};
  std::map<uint64_t, due_grant> due_;  // by ticket; they leave at the end of the turn
  bool is_asking_ = false;             // what is granted now has not waited
  bool is_table_stale_ = false;
  uint64_t table_ms_ = 0;  // when it was last built
};

}  // namespace dunlin
