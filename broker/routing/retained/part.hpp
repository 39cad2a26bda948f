// The retained messages of one shard: within the node's limits, counted, on the node's disk, and
// the same on every node.
//
// In a cluster the shards tell the other nodes a sum for each slot (base/stable_hash.hpp). Where
// two nodes have different sums, each sends the other one its messages of these slots, one page
// after the other, and the later one of two stays. So that a node which was away does not bring
// back what was removed meanwhile, the others remember removals: for an hour, and with a store on
// the disk for 30 days. The sums omit removals, so a node that returns to a backlog gets all of
// them: the backlog may have an older message of a topic that no node has any longer.
//
// In the postgresql mode the copies come from the database instead (uncommitted.hpp). No sums are
// sent then.
//
// Subscribers do not get these copies, because the messages themselves come too. But a node that
// was given up keeps no messages for this one. Then subscribers get each value that a copy has
// changed, unless its message comes after all (outdated_topics.hpp).
#pragma once

#include <absl/container/flat_hash_set.h>

#include <deque>
#include <string>
#include <vector>

#include "broker/core/retained.hpp"
#include "broker/routing/actors.hpp"
#include "broker/routing/cluster/outdated_topics.hpp"
#include "broker/routing/cluster/peer_routes.hpp"
#include "broker/routing/kept_target.hpp"
#include "broker/routing/node_context.hpp"
#include "broker/routing/retained/expired_stamps.hpp"
#include "broker/routing/retained/lease_fence.hpp"
#include "broker/routing/retained/uncommitted.hpp"
#include "runtime/next_turn.hpp"

namespace dunlin {

class retained_part {
 public:
  retained_part(net::reactor& home, routing_context& n, outbox& o, outdated_topics::repeat r);

  // For other messages of the shard that outlive the process.
  kept_target& disk() { return disk_; }

  // What the disk had when the node started, of this shard.
  void restore(std::vector<mqtt::message_ptr> all);

  // False: there is no room.
  bool keep(const publish_item& item, const core::publisher& from,
            std::vector<core::refusal>& refusals);
  const core::retained& messages() const { return messages_; }
  // What the stamp of the topic's next message has to exceed.
  uint64_t last_stamp(std::string_view topic) const {
    return std::max(messages_.stamp_of(topic), expired_.stamp_of(topic));
  }
  // For a search, which also drops messages that have expired. Call count() after it.
  core::retained& to_search() { return messages_; }
  void count();

  // -- in a cluster --
  void share(peer_routes& p);
  lease_fence& fence() { return fence_; }
  // `i` goes to a node that has joined, or periodically to all.
  void on_compare(proto::Interests& i);
  // Returns whether this node has all that the other one has told of.
  bool send_differences(const learn& l);
  void taken(const forwarded& f);
  void on(const peer_joined& p);
  void on(const peer_silent& p);
  void on(const peer_left& p);  // before peer_routes forgets it
  // The database has these, and keep() has seen them.
  void committed(const publish_batch& b);

 private:
  // A node that lacks messages of some slots.
  struct copying {
    uint32_t peer = 0;
    std::vector<bool> slots;
    std::string next = {};    // topic
    uint64_t unanswered = 0;  // the last page, until the node has taken it
  };

  core::retained::limits limits() const;  // what the other shards leave of the node's
  void log_refusal(const mqtt::message& m, const core::publisher& from);
  void sweep();
  void forget_removals();
  void write_down(const publish_item& item, bool awaited);
  void forget(const std::vector<std::string>& topics);  // on the disk
  void send_copies();
  std::vector<mqtt::message_ptr> removals() const;  // as empty messages
  void send_at_once(const peer_actor& to, const std::vector<mqtt::message_ptr>& copies);
  void adopt_uncommitted();
  void forward_withheld(const std::vector<publish_item>& all, outbox& o);

  net::reactor& home_;
  routing_context& node_;
  kept_target disk_;
  core::retained messages_;
  uint64_t counted_messages_ = 0, counted_bytes_ = 0, counted_removals_ = 0;
  uint64_t sweep_at_ms_ = mqtt::message::never;
  net::member_timer<&retained_part::sweep> sweep_timer_{*this};
  next_turn next_sweep_{home_, [this] { sweep(); }};
  expired_stamps expired_;
  uint64_t log_after_ms_ = 0;
  peer_routes* peers_ = nullptr;  // null: this node is alone
  std::deque<copying> copying_;
  uint64_t last_page_ = 1ull << 63;  // other batches have smaller numbers
  next_turn next_copies_;
  outdated_topics outdated_;
  lease_fence fence_;
  uncommitted_retained uncommitted_;
  absl::flat_hash_set<uint32_t> away_;      // nodes for which this one keeps a backlog
  absl::flat_hash_set<uint32_t> given_up_;  // nodes that may live on
  uint64_t copied_by_ms_ = 0;               // what the last of them had when it came back
};

}  // namespace dunlin
