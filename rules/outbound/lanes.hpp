// The messages that wait to be sent, in lanes. The messages of one lane keep their order and may
// share a batch. Pure.
//
// Used by outbound_core. With order: device each client has a lane, which has one batch in flight
// at most. A message queue whose batches need equal properties has a lane for each set of
// properties. Otherwise there is one lane. A lane that is not full waits until `linger` after the
// previous batch of any lane, so a lone message does not wait. Only the very first one does.
//
//   lanes waiting({.full_messages = 32, .linger = std::chrono::milliseconds(5)});
//   waiting.add(key, message, bytes, now);
//   while (lane* l = waiting.next(now)) {
//     l->messages.pop_front();  // send it
//     ++l->in_flight;
//     waiting.taken(*l, 1, now);
//   }
//   waiting.answered(*l, now);  // when the batch has its answer
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

namespace dunlin::rules {

// Where a message is in the window of outbound_core's backlog.
struct message_ref {
  uint64_t slot = 0;    // of its entry
  uint32_t offset = 0;  // of its record in the entry
  uint32_t index = 0;   // 0: the entry's first message

  bool is_before(const message_ref& o) const {
    return std::pair(slot, index) < std::pair(o.slot, o.index);
  }
};

struct lane {
  uint64_t key = 0;
  std::deque<message_ref> messages;
  size_t bytes = 0;                             // of their records, about
  std::chrono::steady_clock::time_point since;  // its linger counts from here
  uint32_t in_flight = 0;                       // batches
  // After a refused batch the next `limited` messages go in batches of `batch_max`, so that the
  // message that the queue refuses is found.
  uint32_t batch_max = 0, limited = 0;
  uint32_t failures = 0;                // of the batch that was given back, until one is accepted
  uint32_t accepted = 0;                // batches since then
  bool waiting = false, ready = false;  // whether the lane is in the list of that name
};

struct lanes_options {
  bool one_in_flight = false;  // order: device
  uint32_t full_messages = 1;  // a lane with so many does not wait for more
  size_t full_bytes = 1;
  std::chrono::milliseconds linger{0};
};

class lanes {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  explicit lanes(lanes_options options) : options_(options) {}

  void add(uint64_t key, message_ref ref, size_t bytes, time_point now);

  // A lane that is full or has waited long enough. Null when there is none.
  lane* next(time_point now);
  // Must follow each next(): the caller has taken `count` messages from the lane, or none.
  void taken(lane& from, uint32_t count, time_point now);
  // A batch of the lane has its answer.
  void answered(lane& from, time_point now);
  // Puts the messages of a refused batch back to the front, to be sent in batches of half the size.
  void give_back(lane& to, const std::vector<message_ref>& messages, size_t bytes);
  // Puts messages back to the front of their lane, ready to be sent.
  void put_back(uint64_t key, const std::vector<message_ref>& messages, size_t bytes);
  // The backend has accepted a batch of the lane, so limited batches grow again.
  static void accepted(lane& from);
  // Undoes the halving of give_back() in all lanes.
  void lift_limits();

  // All that wait, in no order.
  std::vector<message_ref> messages() const;
  bool empty() const;

  // When next() has a lane again; max(): not before the next add() or answered().
  time_point due() const;
  // When a message that is added now would be sent at the latest.
  time_point due_if_added(time_point now) const {
    return options_.full_messages == 1 ? now : std::min(now, previous_batch_) + options_.linger;
  }
  uint32_t batch_max(const lane& of) const { return of.limited > 0 ? of.batch_max : UINT32_MAX; }

 private:
  bool full(const lane& l) const {
    return l.messages.size() >= options_.full_messages || l.bytes >= options_.full_bytes ||
           l.limited > 0;
  }
  bool open(const lane& l) const {
    return !l.messages.empty() && !(options_.one_in_flight && l.in_flight > 0);
  }
  lane& lane_of(uint64_t key);
  void list(lane& l);
  void drop_if_empty(lane& l);
  void prune();

  lanes_options options_;
  std::unordered_map<uint64_t, std::unique_ptr<lane>> all_;
  struct listed {
    time_point since;  // the lane's, when it was listed
    lane* who;
  };
  std::deque<listed> waiting_;  // by `since`
  std::deque<lane*> ready_;
  time_point previous_batch_ = time_point::max();
  bool has_limits_ = false;  // since the last lift_limits()
};

}  // namespace dunlin::rules
