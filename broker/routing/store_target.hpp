// The node's store as a receiver of a shard or registry: takes the messages of a turn that are for
// stored sessions, hands them over in one request, and tells the publishers when they are on the
// disk.
//
// A part of the outbox. The request leaves before any session gets its messages. Otherwise a fast
// client's acknowledgement could reach the store before the message does.
//
// There is no time limit: while the disk hangs, the publishers wait. A disk that fails refuses.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "broker/routing/actors.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

class batch_end;
class outbox;
struct session_target;

class store_target {
 public:
  store_target(net::reactor& home, routing_context& n, outbox& o)
      : home_(home), node_(n), outbox_(o) {}

  // The present batch has brought this one of t.pending for a stored session.
  void note(session_target& t, size_t index) { noted_.push_back({&t, index}); }
  // Now the QoS of each delivery is final: takes them, and marks them as stored.
  void end_batch(batch_end& b, std::span<const publish_item> items) {
    if (!noted_.empty()) [[unlikely]]
      take_noted(b, items);
  }
  void forget_batch() { noted_.clear(); }
  // Is written together with the messages of this turn, or not at all.
  void add(store::change c) { next_.changes.push_back(std::move(c)); }
  // The same for the copies that these messages replace. send_changes() must follow the batch.
  void replace(const store::request& former) {
    next_.queue = former.queue;
    next_.finished = former.finished;
  }
  // The shard's retained messages that are not yet handed to the store.
  void watch_retained(const std::vector<store::change>& unsent) { unsent_retained_ = &unsent; }
  // Also when the turn has brought no message.
  void send_changes() {
    if (next_.changes.empty() && next_.finished.empty()) return;
    next_.may_wait = false;
    send_request();
  }
  void send() {
    if (!next_.add.empty()) [[unlikely]]
      send_request();
  }

 private:
  struct place {
    session_target* to;
    size_t index;  // in its `pending`
  };
  // A publisher that waits for a request.
  struct source {
    uint64_t obligation = 0;
    std::vector<uint32_t> slots;  // of its messages
  };

  void take_noted(batch_end& b, std::span<const publish_item> items);
  void take_identifier(const publish_item& i, batch_end& b);
  void send_request();
  void answered(uint64_t request, bool stored);

  net::reactor& home_;
  routing_context& node_;
  outbox& outbox_;
  std::vector<place> noted_;  // in the order in which the messages were published
  store::request next_;
  std::vector<source> sources_;                                  // of next_
  absl::flat_hash_map<uint64_t, std::vector<source>> open_;      // by the request's number
  const std::vector<store::change>* unsent_retained_ = nullptr;  // null in a registry
  bool needs_retained_ = false;  // next_ has the identifier of a retained message
  uint64_t last_request_ = 0;
  size_t usual_ = 0;  // how many entries it had
  // The store may answer when the shard has ended.
  const std::shared_ptr<store_target*> self_ = std::make_shared<store_target*>(this);
};

}  // namespace dunlin
