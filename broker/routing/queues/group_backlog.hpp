// The messages of a group's queue: those that wait, mostly on the disk alone, and those that are
// lent to members. A part of group_queue.
//
// A message keeps its entry in the store until it is finished. The backlog that a member has handed
// over is therefore neither read nor written before another member needs it.
//
//   backlog.add(std::move(delivery));
//   backlog.refill();  if (backlog.front()) send(backlog.lend());
//   backlog.finish_loan(*msg);  backlog.write();
#pragma once

#include <absl/container/flat_hash_map.h>

#include <deque>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "broker/core/amount.hpp"
#include "broker/core/outgoing.hpp"
#include "broker/routing/queues/backlog.hpp"
#include "broker/routing/queues/directory.hpp"

namespace dunlin {

// The messages of one group that the store has under one queue number, which is held.
struct backlog_part {
  backlog_part(routing_context& n, group_name g, uint64_t number)
      : group(std::move(g)), queue(number), rest(std::make_shared<backlog>(n, number)) {}

  group_name group;
  uint64_t queue;
  bool is_declared = false;               // as in store::is_declared()
  bool sets_rate = false;                 // as in store::head
  std::deque<core::delivery> first = {};  // in front of `rest`
  std::shared_ptr<backlog> rest;

  // Of group_backlog.
  size_t taken = 0;           // messages that have left both, and are not finished
  store::request ended = {};  // to be written
};

class group_backlog {
 public:
  using reason = uint64_t core::tally::*;

  // `changed` is called when the store has answered, or messages have expired.
  group_backlog(net::reactor& home, routing_context& n, group_name g, std::function<void()> changed)
      : home_(home), node_(n), group_(std::move(g)), changed_(std::move(changed)) {}

  core::amount waiting() const;
  core::stored_message oldest() const;  // of those that wait
  size_t lent() const { return loans_.size(); }
  // What has come and gone since the owner last took it.
  core::tally take_tally() { return std::exchange(tally_, {}); }

  // -- messages come --
  // The queue number for new messages. The first call stores it, and later ones a changed flag.
  uint64_t own_queue(bool is_declared);
  void store_sets_rate(bool sets_rate);  // with that number
  // Of a message that is stored under own_queue(). One that a member has had goes to the front.
  void add(core::delivery&& d);
  void reject(core::delivery&& d, reason why);
  void add(std::shared_ptr<backlog_part> part);
  // Frees the memory of new messages, unless members will take them soon.
  void let_go(bool has_takers);

  // -- messages go --
  bool refill();  // false: no message is in memory before the store has answered, or none waits
  // The next message; null: none is in memory.
  const core::delivery* front();
  mqtt::message_ptr lend();  // front()
  // Takes front() for good. Its entry ends in the returned request, which the caller may extend.
  store::request& take();
  // False: no such message is lent.
  bool finish_loan(const mqtt::message& m);
  bool return_loan(const mqtt::message& m);
  bool drop_oldest(reason why, size_t most = 1);  // as in backlog. False: nothing waits
  void drop_expired();                            // of the first ones

  // Tells the store what has ended.
  void write();
  // Deletes the queue's records. Nothing may wait or be lent.
  void end();

 private:
  struct item {
    core::delivery what;
    backlog_part* from = nullptr;
  };
  using part_ptr = std::shared_ptr<backlog_part>;

  void stage(std::deque<item>& to, core::delivery&& d, backlog_part& from);
  item pop();
  void finish(item&& i);
  void drop(item&& i, reason why);
  void attach(backlog_part& p);
  void take_result(backlog_part& p, backlog::result r = {});
  void watch_expiry(uint64_t at_ms);
  void sweep();

  net::reactor& home_;
  routing_context& node_;
  const group_name group_;
  const std::function<void()> changed_;
  std::deque<item> returned_, ready_;  // in this order, before the parts
  uint64_t staged_bytes_ = 0;          // of both
  std::vector<part_ptr> parts_;        // `own_` is the last one
  part_ptr own_;
  core::amount in_first_;  // of all parts
  absl::flat_hash_map<const mqtt::message*, item> loans_;
  core::tally tally_;
  uint64_t sweep_ms_ = mqtt::message::never, swept_until_ms_ = 0;
  net::member_timer<&group_backlog::sweep> sweep_timer_{*this};
};

}  // namespace dunlin
