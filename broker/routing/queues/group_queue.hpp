// The queue of one shared subscription on a single `disk` node. A part of one shard.
//
// It gives each member a bounded number of messages (borrowers.hpp), and the rest waits on the disk
// (group_backlog.hpp). A group has a queue for one of three reasons:
//   - It sets a key for one in topics.shared_groups. The shards then route all its QoS 1 and 2
//     messages to the queue, which they treat as a stored session.
//   - A member has handed over a backlog that was paged out. New messages still go directly to the
//     members, unless the strategy keeps the order. The queue ends when it is empty.
//   - All its members are withheld. It gets the new messages until another member joins.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "broker/core/queue_room.hpp"
#include "broker/routing/admission/group_gate.hpp"
#include "broker/routing/queues/borrowers.hpp"
#include "broker/routing/queues/group_backlog.hpp"
#include "broker/routing/queues/group_pacing.hpp"

namespace dunlin {

class group_queue {
 public:
  // `changed`: asks for a call of run().
  group_queue(net::reactor& home, routing_context& n, group_name g, std::function<void()> changed);

  const group_name& name() const { return name_; }
  borrowers& members() { return members_; }
  core::amount length() const;  // without what members hold
  bool is_declared() const;
  bool blocks() const;  // its publishers when it is full, and so drops nothing
  bool is_connected() const { return members_.is_connected(); }
  core::room_left room_left() const {
    return core::room_left_of(length(), base_.value(), capacity(), space());
  }
  core::stored_message oldest() const { return backlog_.oldest(); }
  // What the shards see of the queue. The first call stores it.
  const std::shared_ptr<receiver_status>& status();
  // Whether members have got all that the calling shard has sent to the queue with this status.
  static bool has_passed_on_all(const receiver_status& s) {
    return s.arriving.load() == 0 && s.unfinished.load() == 0;  // take() writes in the other order
  }

  // -- each of these needs a later run() --
  void take(deliver& d);
  void add(std::shared_ptr<backlog_part> part);
  void discard();  // all that waits
  void set_withheld(bool are_all_members) { is_withheld_ = are_all_members; }
  void resume_pacing() { pacing_.resume(); }

  // Serves the members, and tells the store and the gate.
  void run();
  bool wants_new_messages(bool gets_them) const;
  bool is_unused() const;
  void end() { backlog_.end(); }

 private:
  // A message that waits for room in the queue.
  struct arrival {
    core::delivery what;
    std::shared_ptr<const delivery_reports> reports;  // null: none
  };

  core::amount capacity() const;
  core::store_space space() const;
  void update_base();
  void update_gate(bool is_paced);
  void admit(bool may_wait);
  void discard_some();
  void count();
  void on_tick();

  net::reactor& home_;
  routing_context& node_;
  const group_name name_;
  const std::function<void()> changed_;
  const std::shared_ptr<receiver_status> status_ = std::make_shared<receiver_status>();
  group_backlog backlog_{home_, node_, name_, changed_};
  borrowers members_{home_, node_, name_, backlog_};
  group_pacing pacing_{home_, node_, name_, *status_};
  group_gate gate_{node_.admission, name_.text()};
  core::queue_base base_;
  std::deque<arrival> arrivals_;
  uint64_t arrival_bytes_ = 0;
  core::amount arrived_;                                         // since the last run()
  std::vector<std::pair<rule_pause, core::amount>> rule_costs_;  // likewise
  bool was_declared_ = false;  // so what waits outlives the members, until the queue is empty
  bool is_withheld_ = false;
  uint64_t to_discard_ = 0;  // of the oldest messages
  net::member_timer<&group_queue::on_tick> timer_{*this};
};

}  // namespace dunlin
