// The queues of groups that one shard has: when they begin and end, and which shards route
// messages to them. A part of the shard.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <functional>
#include <memory>
#include <vector>

#include "broker/routing/queues/group_queue.hpp"
#include "runtime/next_turn.hpp"

namespace dunlin {

class group_queues {
 public:
  // Makes this shard route a group's messages to a queue, or with null to its members. False: it
  // keeps the queue, because new messages would overtake those that are there.
  using router = std::function<bool(const group_name&, const std::shared_ptr<receiver_status>&)>;

  group_queues(net::reactor& home, routing_context& n, const shared_groups& groups, router route)
      : home_(home), node_(n), groups_(groups), route_(std::move(route)), next_run_(home, [this] {
          run();
        }) {}

  // -- from the shard --
  // Before the member gets its SUBACK, and when it connects or disconnects.
  void join(group& g, const group::member& m);
  void leave(group& g, const receiver_status* member);  // after it has left `g`
  void take(deliver& d);
  // At the end of each turn, when the outbox is empty.
  void run_if_due() {
    if (!due_.empty()) [[unlikely]]
      run();
  }

  // -- in a queue_task --
  // The sender has opened the group in the directory, and holds the part's queue number.
  void add(std::shared_ptr<backlog_part> part);
  void restore(std::shared_ptr<backlog_part> part);  // the same when the node starts
  void take(uint32_t share, const member_report& r);
  void apply_settings();
  // Deletes what waits in a queue that is not declared.
  void discard(const group_name& g);
  template <class F>
  void for_each(const F& f) const {
    for (const auto& [share, e] : all_) f(static_cast<const group_queue&>(*e.queue));
  }

 private:
  struct entry {
    std::unique_ptr<group_queue> queue;
    bool gets_messages = false, is_due = false;
    size_t unconfirmed = 0;  // shards that may still send messages, though they were told to stop
  };

  entry* find(const group_name& g);
  entry* open(const group_name& g);
  void mark(uint32_t share);
  void run();
  void run(uint32_t share);
  void set_route(entry& e, bool gets_messages);
  void confirm(uint32_t share, bool has_ended);

  net::reactor& home_;
  routing_context& node_;
  const shared_groups& groups_;
  const router route_;
  absl::flat_hash_map<uint32_t, entry> all_;  // by core::share_of
  std::vector<uint32_t> due_;
  bool has_started_ = false;  // all stored sessions have subscribed
  next_turn next_run_;
};

// Creates the queues that the settings in force ask for, and calls `done` on a reactor when all
// shards route to them. The first call follows the restoration of the stored sessions.
void apply_queue_settings(routing_context& n, std::function<void()> done);

}  // namespace dunlin
