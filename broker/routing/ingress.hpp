// The broker's end of inbound rules: publishes their messages and tells when the obligations are
// met.
//
// One actor for each node, pinned. A message for {parent}/p2p/{clientId} goes to that client, all
// others to the shard of their topic, as a session's would.
//
// A QoS 1 or 2 message for a blocked receiver is not routed (admission/admission.hpp). The batch of
// an inbound rule waits here, with the later ones of that rule. Other senders are refused.
// A message that expires meanwhile is not routed, and has the result `no_receiver`.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <deque>
#include <vector>

#include "broker/routing/actors.hpp"
#include "broker/routing/admission/gate_status.hpp"
#include "broker/routing/node_context.hpp"
#include "rules/interfaces.hpp"
#include "runtime/pinned.hpp"

namespace dunlin {

using ingress_interface = caf::typed_actor<caf::replies_to<rules::inject>::with<rules::injected>,
                                           caf::reacts_to<accepted>>;

class ingress : public pinned<ingress_interface::base> {
 public:
  ingress(caf::actor_config& c, routing_context& n) : pinned(c), node_(n) {}
  const char* name() const override { return "ingress"; }
  behavior_type make_behavior() override;

 private:
  struct job {
    caf::typed_response_promise<rules::injected> promise;
    std::vector<rules::injection> results;
    uint32_t answers_due = 0;
    std::vector<uint32_t> received = {};  // slots that a receiver has (core::refusal)
    std::vector<uint32_t> dropped = {};   // slots that a receiver has refused
  };

  struct waiting_batch {
    rules::inject what;
    caf::typed_response_promise<rules::injected> promise;
    uint64_t since_ms = 0;
  };

  caf::typed_response_promise<rules::injected> inject(rules::inject& in);
  std::vector<gate_ptr> blocked_gates(const rules::inject& in,
                                      const rules::inbound_message& m) const;
  bool waits_for_admission(const rules::inject& in);
  void route_admitted(uint64_t source);
  void route(rules::inject& in, const caf::typed_response_promise<rules::injected>& promise,
             uint64_t waited_s = 0);
  void answered(const accepted& a);
  void finish(job& j);
  mqtt::message_ptr make(const rules::inbound_message& m);

  routing_context& node_;
  absl::flat_hash_map<uint32_t, job> jobs_;
  absl::flat_hash_map<uint64_t, std::deque<waiting_batch>> waiting_;  // by source
  absl::flat_hash_map<uint32_t, uint64_t>
      asking_;  // those sources, by the job of their first batch
  uint32_t last_job_ = 0;
};

}  // namespace dunlin
