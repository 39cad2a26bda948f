// Collects what batches of publishers bring for their receivers, and sends it at the end of the
// actor's turn: one message for each receiver, however many publishers sent to it.
//
// A part of a shard and of a registry. There are two kinds of receivers:
//   session_target  a session of this node, which gets core::delivery values
//   relay           a receiver that takes messages in a form of its own: an outbound rule, in a
//                   cluster a peer node
//
// A publisher gets its `accepted` when nothing blocks its batch any more: every receiving session
// has room for more messages, and every relay has confirmed them. Each such open point is an
// obligation.
//
// A batch for more than limits.receivers_at_once_max sessions is sent in chunks, one in each turn
// of the reactor, so that other clients do not wait for a message to thousands.
//
//   for (each message) out.add(out.target_of(session, status), msg, qos, ...);
//   out.end_batch(publisher, read, refusals);
//   out.flush();   // before the actor handles anything but a batch, and after its last message
#pragma once

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "broker/routing/actors.hpp"
#include "broker/routing/node_context.hpp"
#include "broker/routing/store_target.hpp"
#include "runtime/next_turn.hpp"

namespace dunlin {

class outbox;

// What a topic filter can lead to.
struct destination {
  enum class kind : uint8_t { session, rule, shared_group, peer };
  explicit destination(kind k) : what(k) {}
  const kind what;
  // The present batch has something for it as the member of a group that has no gate.
  bool is_unlisted_member = false;

 protected:
  ~destination() = default;
};

struct session_target final : destination {
  session_target(session_actor s, receiver_status* r, uint16_t g)
      : destination(kind::session), who(std::move(s)), status(r), generation(g) {}

  session_actor who;  // null: it is the queue of a group, in `queue_shard`
  receiver_status* status;
  std::vector<core::delivery> pending;  // those of finished batches, then those of the present one
  delivery_reports reports;             // as in deliver
  uint32_t finished = 0;                // how many of them belong to finished batches
  uint32_t usual = 0;                   // how many the last message to it had
  uint32_t uses = 0;                    // subscriptions that lead to it
  uint32_t last_plain = 0;              // of `pending`: the last one that add() has made
  uint64_t queue = 0;                   // as in receiver_status, when the present batch began
  uint64_t read_ns = 0;                 // of the last of its batches that was measured
  uint16_t queue_shard = 0;
  const uint16_t generation;  // as in deliver
  bool in_batch = false;      // the present batch has something for it
  bool in_chunk = false;      // `pending` belongs to a batch that is sent in chunks
  bool has_inbox = false;     // it is a persistent session of the postgresql mode

  size_t unfinished() const { return pending.size() - finished; }
  // The delivery of this message that another subscription has made; null: there is none.
  core::delivery* plain_delivery_of(const mqtt::message_ptr& msg) {
    if (last_plain >= pending.size()) return nullptr;
    core::delivery& d = pending[last_plain];
    return d.msg == msg && !d.share && !d.exempt ? &d : nullptr;
  }
};

// The end of one publisher's batch, as a relay sees it.
class batch_end {
 public:
  // The publisher has to wait for one more receiver. Returns the ID for outbox::obligation_met();
  // 0: nobody waits for this batch.
  uint64_t add_obligation();
  // Null unless it is a batch of an inbound rule.
  const std::shared_ptr<delivery_report>& report() const { return report_; }
  // Whether its commit may wait for store.batch_interval_ms.
  bool may_wait() const { return may_wait_; }
  bool is_admitted() const;          // as in core::publisher
  uint64_t publisher_queue() const;  // likewise
  uint32_t source() const;           // a hash of the publisher, for other nodes
  void note_stored_id(uint16_t id);  // for accepted::stored_ids; needs an obligation

 private:
  friend class outbox;
  batch_end(outbox& o, const caf::strong_actor_ptr& p) : outbox_(o), publisher_(p) {}
  outbox& outbox_;
  const caf::strong_actor_ptr& publisher_;  // null: nobody waits
  std::shared_ptr<delivery_report> report_;
  uint64_t id_ = 0;  // 0: no obligation yet
  bool may_wait_ = false;
};

class relay : public destination {
 public:
  using destination::destination;
  virtual ~relay() = default;
  virtual void end_batch(batch_end& b) = 0;
  virtual void send() = 0;

 private:
  friend class outbox;
  bool in_batch_ = false, due_ = false;
};

class outbox {
 public:
  outbox(net::reactor& home, routing_context& n, caf::actor_addr owner)
      : owner_(std::move(owner)),
        home_(home),
        node_(n),
        to_store_(home, n, *this),
        next_chunk_(home, [this] { send_chunk(); }) {}

  session_target& target_of(const session_actor& who, receiver_status* status,
                            uint16_t generation = 0);
  session_target* find(const receiver_status* status) const;
  // Forgets the session when no subscription leads to it any more (`uses`).
  void forget_if_unused(session_target& t);

  // Adds a message for a session. If another subscription has brought the same message, the two are
  // merged: the higher QoS and all subscription identifiers (MQTT 5.0 section 3.3.4). `expected`:
  // how many messages the batch may still bring.
  [[gnu::flatten]] void add(session_target& t, const mqtt::message_ptr& msg, uint8_t qos,
                            bool retain, uint32_t id, size_t expected) {
    begin(t, expected);
    if (core::delivery* d = t.plain_delivery_of(msg)) {
      if (qos > d->qos) d->qos = qos;
      if (retain) d->retain = true;
      if (id) add_id(d->subscription_ids, id);
      return;
    }
    t.last_plain = static_cast<uint32_t>(t.pending.size());
    core::delivery& added = t.pending.emplace_back();  // cheaper than moving a temporary in
    added.msg = msg;
    added.qos = qos;
    added.retain = retain;
    if (id) add_id(added.subscription_ids, id);
    if (t.queue) [[unlikely]]
      to_store_.note(t, t.pending.size() - 1);
  }
  // Adds a message that is never merged: one of a shared subscription, which another member may get
  // later, or a retained one.
  core::delivery& add_apart(session_target& t, const mqtt::message_ptr& msg, uint8_t qos,
                            bool retain, uint32_t id, size_t expected) {
    begin(t, expected);
    t.pending.push_back({msg, {}, qos, retain});
    if (id) add_id(t.pending.back().subscription_ids, id);
    if (t.queue) [[unlikely]]
      to_store_.note(t, t.pending.size() - 1);
    return t.pending.back();
  }
  // The present batch has something for this relay.
  void touch(relay& r) {
    if (!std::exchange(r.in_batch_, true)) relays_.push_back(&r);
  }

  store_target& to_store() { return to_store_; }
  // Whether sessions of this node are the only receivers of the present batch so far.
  bool only_sessions() const { return relays_.empty(); }
  // Ends a batch that nobody waits for. The store writes `changes` in one step with what the batch
  // has for stored sessions.
  void end_batch_with(std::vector<store::change> changes);

  // Before end_batch().
  void set_publisher(const core::publisher& from) {
    may_wait_ = from.was_idle;
    is_admitted_ = from.is_admitted;
    source_ = from.source;
    publisher_queue_ = from.queue;
    if (from.report) [[unlikely]]
      report_to(from.report);
  }

  // All messages of the batch have been added. `publisher` gets `accepted` when nothing blocks the
  // batch; null: nobody waits. `items` are all that the publisher sent, in case that the node's
  // store refuses them. `read_ns`: as in publish_batch.
  void end_batch(const caf::strong_actor_ptr& publisher, uint32_t read,
                 std::vector<core::refusal> refusals, std::span<const publish_item> items = {},
                 uint64_t read_ns = 0);
  // `refused`: what the receiver did not take of the batch.
  void obligation_met(uint64_t id, const std::vector<core::refusal>& refused = {});
  void on(const drained& d);
  // Sends what finished batches have brought, and each answer after its batch: so sessions that
  // talk to each other run one after the other, while their messages are still in the processor's
  // cache.
  void flush();

  // Sends at once what has been collected for the session. `page`: as in deliver.
  void send_pending(session_target& t, uint64_t page, uint32_t shard);

  // Appends the subscription identifier as it stands in a packet.
  [[gnu::noinline]] static void add_id(core::shared_text& ids, uint32_t id);

 private:
  friend class batch_end;
  // A publisher that waits for its obligations.
  struct waiting {
    caf::strong_actor_ptr publisher;
    accepted answer;
    uint32_t obligations = 0;
    uint32_t source = 0;  // as in core::publisher
    bool is_of_rule = false, is_admitted = false;
  };
  // An obligation of a session without room, and what the batch has to pay at its gate.
  struct blocked_batch {
    uint64_t id = 0;
    core::amount cost = {};
  };
  // What flush() sends next: a receiver's messages or a publisher's answer.
  struct due {
    destination* to = nullptr;
    caf::strong_actor_ptr publisher = {};
    accepted answer = {};
  };
  // A session of a batch that is sent in chunks; without one it is the end of the batch.
  struct chunk_entry {
    const receiver_status* status = nullptr;
    uint64_t id = 0;  // the obligation of the whole batch; 0: nobody waits
  };
  // A message to a session leaves before the end of the turn when it has so many deliveries: they
  // should still be in the cache.
  static constexpr uint32_t deliveries_max = 256;

  [[gnu::always_inline]] void begin(session_target& t, size_t expected) {
    if (t.in_batch) return;
    t.queue = t.status->queue.load(std::memory_order_relaxed);
    if (t.in_chunk && !t.pending.empty()) {
      behind_chunks_ = true;
      return;
    }
    t.in_batch = true;
    sessions_.push_back(&t);
    if (t.pending.empty())
      t.pending.reserve(t.usual < deliveries_max ? std::max<size_t>(expected, t.usual)
                                                 : 2 * deliveries_max);
  }

  void report_to(const std::shared_ptr<delivery_report>& report);
  void end_batch_of(session_target& t, batch_end& b);
  bool holds_publishers(const session_target& t);
  void wait_for(session_target& t, uint64_t id, size_t count);
  void charge(const session_target& t, const blocked_batch& b);
  void session_drained(const receiver_status* status);
  void queue_chunks(batch_end& b);
  void send_chunk();
  void send(session_target& t);
  void send(const session_target& t, deliver&& d);
  void forget_batch();

  const caf::actor_addr owner_;
  net::reactor& home_;
  routing_context& node_;
  store_target to_store_;
  absl::flat_hash_map<const receiver_status*, std::unique_ptr<session_target>> targets_;
  std::vector<session_target*> sessions_;  // of the present batch
  std::vector<relay*> relays_;             // of the present batch
  // The present batch has something for a session whose chunk is still to come.
  bool behind_chunks_ = false;
  std::shared_ptr<delivery_report> report_;  // of the present batch
  bool may_wait_ = false;                    // likewise
  bool is_admitted_ = false;                 // likewise
  uint32_t source_ = 0;                      // likewise
  uint64_t publisher_queue_ = 0;             // likewise
  std::vector<due> due_;
  std::vector<uint64_t> met_;  // obligations that end when their messages have been sent
  absl::flat_hash_map<uint64_t, waiting> waiting_;  // by the ID of the obligations
  uint64_t last_id_ = 0;
  // Obligations of sessions without room.
  absl::flat_hash_map<const receiver_status*, std::vector<blocked_batch>> full_;
  std::deque<chunk_entry> chunks_;
  next_turn next_chunk_;
};

}  // namespace dunlin
