// Another node of the cluster as a receiver of a shard or registry: collects the messages of all
// batches of a turn, hands them to the peer's actor, and tells the publishers when the other node
// has them.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/routing/outbox.hpp"

namespace dunlin {

// After a split begins or ends, a node needs at most so long to find out how all others stand.
inline constexpr uint64_t hearing_ms = 5000;

class peer_target final : public relay {
 public:
  // `again` gets messages for members of shared subscriptions that the node has not confirmed when
  // it becomes silent. `last_batch` counts the batches, and is never set back: a late answer to a
  // batch from before the peer left must not match a new one.
  using lost = std::function<void(dispatch_again)>;
  peer_target(peer_joined p, uint32_t part, net::reactor& home, outbox& o, const lost& again,
              uint64_t& last_batch)
      : relay(kind::peer),
        peer_(std::move(p)),
        home_(home),
        outbox_(o),
        again_(again),
        last_batch_(last_batch) {
    next_.part = part;
  }

  const peer_actor& who() const { return peer_.who; }
  uint32_t number() const { return peer_.peer; }
  // A message of the present batch. `sole_receiver`: no other node and nobody here gets it.
  void add(const publish_item& item, bool sole_receiver);
  // The same for one member of a shared subscription, which nobody else gets.
  void add_for_member(const publish_item& item, const core::filter_ptr& filter,
                      const core::shared_text& group, std::string_view member);
  void end_batch(batch_end& b) override;
  void send() override;

  void answered(const forwarded& f);
  // Nobody waits for a silent node, only for this node's disk if that one stores sessions. It gets
  // QoS 1, QoS 2 and retained messages when it comes back.
  void set_silent(bool silent);
  // It is no member of the cluster now, but its stored sessions will be back.
  void set_away(bool away) { away_ = away; }
  bool is_away() const { return away_; }
  // No answer will come any more.
  void give_up();
  bool stores() const { return peer_.stores; }  // what it misses waits on this node's disk
  bool is_silent() const { return silent_; }
  // It is silent or was a moment ago, so its clients may want something else than it has told.
  bool is_unheard() const { return silent_ || home_.now_ms() < heard_at_ms_; }
  uint64_t last_batch() const { return last_batch_; }        // to any node
  uint64_t last_answered() const { return last_answered_; }  // the earlier batches have arrived too
  size_t unanswered() const { return awaited_.size(); }      // batches

 private:
  // The messages leave before the end of the turn when they have so many bytes: a longer frame
  // would be copied again and again while the other node reads it.
  static constexpr size_t records_bytes_max = 32 << 10;

  struct batch {
    uint64_t obligation = 0;                  // 0: no publisher waits
    std::vector<dispatch_again> shared = {};  // its messages for members of shared subscriptions
    bool promised = false;                    // some of its messages have QoS 1 or 2
  };

  void append(const publish_item& item, bool sole_receiver, std::string_view member);

  peer_joined peer_;
  net::reactor& home_;
  outbox& outbox_;
  const lost& again_;
  uint64_t& last_batch_;
  uint64_t last_answered_ = 0, heard_at_ms_ = 0;
  forward next_;
  bool silent_ = false, away_ = false;
  uint32_t count_ = 0;                            // messages of the present batch
  std::vector<dispatch_again> shared_;            // among them
  bool promised_ = false;                         // as in batch
  absl::flat_hash_map<uint64_t, batch> awaited_;  // by number
};

}  // namespace dunlin
