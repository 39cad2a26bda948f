// The rest of a stored session's long queue, behind what core::outgoing has. The messages are on
// the disk, and memory has a number for each. Only those that came last are in memory as well.
//
// Pure: a backlog asks the node's store, and gives the answers to this class.
//
//   q.add(std::move(delivery));
//   if (auto all = q.to_let_go(64); !all.empty()) ...            // ask the store for their numbers
//   q.let_go(numbers);
//   if (auto numbers = q.to_read(100); !numbers.empty()) ...     // ask the store for them
//   for (delivery& d : q.take_read(found, lost)) to_client.restore(std::move(d), ...);
//   for (delivery& d : q.take_recent(100)) ...                   // when none is on the disk alone
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "broker/core/amount.hpp"
#include "broker/core/delivery.hpp"
#include "broker/core/ring.hpp"

namespace dunlin::core {

struct sweep_step;

// As in long_queue::stored.
uint32_t expiry_s(const mqtt::message& m, int64_t clock_ms);

// A message of the node's store: in memory, or else by its number. Neither: there is none.
struct stored_message {
  mqtt::message_ptr msg = {};
  uint64_t number = 0;
};

class long_queue {
 public:
  // Identifies an entry of this queue in the node's store.
  struct name {
    uint64_t number = 0;
    uint32_t share = 0;
    bool operator==(const name&) const = default;
  };
  // A message that is on the disk alone.
  struct stored {
    uint64_t number = 0;  // in the node's store
    // Its subscription identifiers. If `is_shared`, the share comes first, so that other entries
    // need no room for one.
    shared_text details = {};
    uint32_t expires_s = 0;  // time of day; 0: never
    uint32_t bytes : 28 = 0;
    uint32_t qos : 2 = 0;
    uint32_t retain : 1 = 0;
    uint32_t is_shared : 1 = 0;

    void set_share(uint32_t share);  // once; 0: none
    uint32_t share() const;
    delivery to_delivery(mqtt::message_ptr msg) const;
    uint64_t expires_ms(int64_t clock_ms) const;  // as in mqtt::message
  };

  bool empty() const { return size() == 0; }
  size_t size() const { return stored_.size() + recent_.size(); }
  uint64_t bytes() const { return stored_bytes_ + recent_bytes_; }
  uint64_t bytes_in_memory() const { return recent_bytes_; }
  stored_message oldest() const {
    if (!stored_.empty()) return {.number = stored_[0].number};
    return recent_.empty() ? stored_message{} : stored_message{recent_[0].msg};
  }

  amount of_share(uint32_t share) const;  // the messages of one shared subscription
  std::vector<uint32_t> shares() const;   // those that have any
  bool has_shared() const { return !shared_.empty(); }
  // The messages in front that have expired. `clock_ms`: as in let_go().
  amount expired(uint64_t now_ms, int64_t clock_ms) const;

  // When the node starts.
  void add(stored&& s) {
    stored_bytes_ += s.bytes;
    if (s.is_shared) add_shared(s.share(), s.bytes);
    stored_.push_back(std::move(s));
  }
  void add(delivery&& d) {
    recent_bytes_ += d.msg->footprint();
    if (d.share) add_shared(d.share, d.msg->footprint());
    recent_.push_back(std::move(d));
  }

  // -- letting go of memory --
  // All messages that are in memory, if there are so many; else, or while an answer is due, none.
  std::vector<mqtt::message_ptr> to_let_go(size_t least);
  // The answer: their numbers, now that they are on the disk. 0: the store has refused the message,
  // so its publisher knows that nobody may get it, and it goes. Empty: the disk fails. Returns how
  // many were refused. `clock_ms`: what the time of day is above the broker's clock.
  size_t let_go(const std::vector<uint64_t>& numbers, int64_t clock_ms);
  // Drops the first messages on the disk as long as they have expired.
  std::vector<name> drop_expired(int64_t time_of_day_ms);
  // Drops the first message on the disk, also while it is being read. Number 0: there is none.
  name drop_oldest();
  struct swept {
    std::vector<name> names;  // of the messages that were on the disk alone
    std::vector<delivery> recent;
    std::vector<size_t> places;  // of each message at the moment of its removal
  };
  // Drops expired messages from anywhere in the queue.
  swept sweep(sweep_step& step, int64_t clock_ms);

  // -- reading --
  // The numbers of the first messages, up to about 1 MiB. None while an answer is due.
  std::vector<uint64_t> to_read(size_t most);
  // The answer. Takes the messages out. Those that cannot be read are gone: `lost` gets their
  // names.
  std::vector<delivery> take_read(std::vector<mqtt::message_ptr> found, std::vector<name>& lost);
  std::vector<delivery> take_recent(size_t most);
  // Copies of the first deliveries. Those on the disk alone come first and have no message:
  // `numbers` gets theirs, up to about `bytes_max`.
  std::vector<delivery> peek(size_t most, uint64_t bytes_max, std::vector<uint64_t>& numbers) const;

  // -- removing from the middle --
  // The numbers of all messages on the disk alone, divided as by to_read().
  std::vector<std::vector<uint64_t>> pages(size_t most) const;
  // They return the former positions of the erased messages. An answer of the store that is due
  // no longer fits then, and is ignored: ask again after it.
  std::vector<size_t> erase_stored_if(const std::function<bool(name)>& f);
  std::vector<size_t> erase_recent_if(const std::function<bool(const delivery&)>& f);
  std::vector<size_t> move_share(uint32_t share, long_queue& to);  // which is empty

  // The session ends: calls f(name) for each message on the disk, and g(delivery) for the others.
  template <class F, class G>
  void for_each(F&& f, G&& g) const {
    for (size_t i = 0; i < stored_.size(); ++i) f(name{stored_[i].number, stored_[i].share()});
    for (size_t i = 0; i < recent_.size(); ++i) g(recent_[i]);
  }

 private:
  static constexpr uint64_t read_bytes = 1 << 20;

  name forget(const stored& s);  // which leaves the queue
  void forget(const delivery& d);
  void add_shared(uint32_t share, uint64_t bytes);
  void forget_shared(uint32_t share, uint64_t bytes);

  ring<stored> stored_;
  ring<delivery> recent_;  // behind them
  uint64_t stored_bytes_ = 0, recent_bytes_ = 0;
  std::vector<std::pair<uint32_t, amount>> shared_;  // sorted by share
  size_t taken_ = 0;      // of recent_, since the store was asked for numbers
  uint32_t dropped_ = 0;  // of stored_, since the store was asked for messages
  bool numbers_due_ = false, messages_due_ = false;
};

}  // namespace dunlin::core
