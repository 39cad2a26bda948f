// How long a stored queue without a cap may grow. Pure; sql/functions/backlogs.sql has the same
// rules.
//
// A queue's capacity (limits.queue_messages_max and queue_bytes_max) bounds only its *growth*: the
// length above its *base*. Back-pressure also sees only the growth. While nothing can slow the
// publishers, because the receiver is away or too slow, the base rises with the length, until the
// queue has used its share of the store. As the queue drains, the base falls with it.
//
// For example, a backend returns to five million messages. They are the base, so its publishers
// wait only if the queue grows by half of its capacity from its lowest length since.
//
//   base.follow(length, space, is_paced);
//   if ((length - base.value()).exceeds(capacity) && !space.takes(length)) drop();
#pragma once

#include <algorithm>
#include <cstdint>

#include "broker/core/amount.hpp"

namespace dunlin::core {

// What all queues use of the store, and what they may use. One long queue gets half of the limit,
// and all together three quarters, so the longest stop first. Declared groups get seven eighths.
struct store_space {
  amount used = {};
  amount limit = {};  // zero: the queue has a cap, or its store keeps no long queues
  bool is_for_declared_group = false;

  bool has_long_queues() const { return limit.bytes > 0; }
  // By how much a queue of this length, which `used` includes, can grow within its share.
  amount room(const amount& length) const {
    const auto of = [&](uint64_t amount::*unit) {
      const auto left_of = [&](uint64_t most) { return most - std::min(most, used.*unit); };
      if (is_for_declared_group) return left_of(limit.*unit / 8 * 7);
      const uint64_t share = 2 * left_of(limit.*unit / 4 * 3);
      return (share - std::min(share, length.*unit)) / 3;  // what it adds also lowers the share
    };
    const amount left{of(&amount::messages), of(&amount::bytes)};
    return left.messages > 0 && left.bytes > 0 ? left : amount{};
  }
  bool takes(const amount& length) const { return room(length).bytes > 0; }
};

// What a queue can still take: the greater of two amounts.
struct room_left {
  amount in_capacity = {}, in_store = {};
  uint64_t overhead_bytes = 0;  // of each message in the store

  // How many messages, if they have the average size of `like`.
  uint64_t messages(const amount& like) const {
    const uint64_t size = std::max<uint64_t>(like.bytes / std::max<uint64_t>(like.messages, 1), 1);
    return std::max(std::min(in_capacity.messages, in_capacity.bytes / size),
                    std::min(in_store.messages, in_store.bytes / (size + overhead_bytes)));
  }
};

inline room_left room_left_of(const amount& length, const amount& base, const amount& capacity,
                              const store_space& s, uint64_t overhead_bytes = 0) {
  return {.in_capacity = capacity - (length - base),
          .in_store = s.room({length.messages, length.bytes + overhead_bytes * length.messages}),
          .overhead_bytes = overhead_bytes};
}

class queue_base {
 public:
  const amount& value() const { return value_; }

  // For messages whose arrival was not seen: they are from before a restart, a reconnect or a
  // handover. A queue that has used its share counts as just full.
  void begin(const amount& length, const amount& capacity, const store_space& s) {
    value_ = !s.has_long_queues() ? amount{} : s.takes(length) ? length : length - capacity;
  }
  // After each change. `is_paced`: the receiver is connected and keeps up.
  void follow(const amount& length, const store_space& s, bool is_paced) {
    if (!s.has_long_queues())
      value_ = {};
    else if (!is_paced && s.takes(length))
      value_ = length;
    else
      value_ = length - (length - value_);
  }

 private:
  amount value_;
};

}  // namespace dunlin::core
