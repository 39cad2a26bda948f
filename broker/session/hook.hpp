// Where a session mode enters the path of a message in a session.
//
// A session has at most one hook, which its ownership (ownership/session_ownership.hpp) installs.
// In a cluster of the memory or disk mode a session has one during a takeover and shortly after it.
// In the postgresql mode every session has one. On a single node, the disk storage installs one in
// a session that uses QoS 2.
//
// All calls run on the session's reactor.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/core/packet_order.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin {

class session_hook {
 public:
  virtual ~session_hook() = default;

  // -- messages to the client --
  // May remove deliveries. True: the hook has taken all of them.
  virtual bool intercept(deliver&) { return false; }
  virtual void delivered() {}
  // The client of a session with shared subscriptions can take more or fewer messages.
  virtual void window_changed() {}
  // A PUBREC has come, and its response is not yet in the output.
  virtual void before_pubrel() {}
  // The acknowledgements of one read have been handled.
  virtual void acknowledged(core::tally&) {}
  // True: the hook sends the PUBREL for a received PUBREC later. `known`: the session had this
  // packet identifier.
  virtual bool defers_pubrel(bool known) { return false; }

  // -- messages from the client --
  // Null: the client's packets take effect in their order without waiting.
  core::packet_order* order() const { return order_of_packets_; }
  // A QoS 0 message waits there, under this number, for the client's earlier messages.
  virtual void await_commit(uint32_t number) {}
  // True: the hook passes the response to session::take() later.
  virtual bool intercept(accepted&) { return false; }
  virtual void note_response(bool was_paced) {}  // as in deliveries
  virtual void accepted_by_receivers() {}
  virtual void acks_sent() {}  // follows it while the client is connected
  // For each QoS 2 PUBLISH. True: the sessions got this message before the node restarted.
  virtual bool repeats_stored(const mqtt::publish&) { return false; }
  // True: an earlier connection has published the QoS 2 message with this packet identifier.
  virtual bool has_receipt(uint16_t packet_id) const { return false; }
  // True: a receipt keeps every retransmitted QoS 2 message from the stored sessions.
  virtual bool keeps_receipts() const { return false; }
  // True: the hook sends the PUBCOMP later. `known`: the session had this packet identifier.
  virtual bool defers_pubcomp(uint16_t packet_id, bool known) { return false; }
  // True: responses can take long at any time, so see client::may_read_on().
  virtual bool reads_ahead() const { return false; }

  // -- the session's life --
  // Rises with each connection of the client, on whatever node; 0: there is no such number.
  virtual int64_t claim_number() const { return 0; }
  // The client has sent a normal DISCONNECT. True: the hook closes the connection later.
  virtual bool defers_close() { return false; }
  // Between these two calls the session must not go to another node. Several pairs may overlap.
  virtual void command_write_begins() {}
  virtual void command_write_ended() {}
  // Another node is handing the session over, or taking it over.
  virtual bool is_transferring() const { return false; }
  // The response of a shard or of the storage to a request of the hook.
  virtual void replied(uint32_t request) {}
  // True: the session's timer was the hook's.
  virtual bool on_timer() { return false; }
  virtual void session_ends() {}

 protected:
  core::packet_order* order_of_packets_ = nullptr;
};

}  // namespace dunlin
