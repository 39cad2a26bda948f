// Stamps for messages that leave for other nodes.
//
// By its stamp a node recognizes a message that comes twice, and the later one of two retained
// messages. A stamp has the milliseconds since 1970, a counter for the messages of one millisecond,
// a random number for the part of the node that gave it, and a bit that says whether it is
// backdated.
#pragma once

#include <algorithm>
#include <cstdint>
#include <random>

#include "base/wall_clock.hpp"
#include "broker/mqtt/message.hpp"
#include "runtime/reactor.hpp"

namespace dunlin {

class stamps {
 public:
  explicit stamps(net::reactor& home)
      : home_(home), part_(std::random_device{}() & ((1 << part_bits) - 1) & ~backdated) {
    // Until its first turn the reactor's clock is behind, by the time it took to open the store.
    home.post(
        [this] { clock_ahead_ms_ = static_cast<uint64_t>(wall_clock_ms()) - home_.now_ms(); });
  }

  // The stamp of a message that was published so many milliseconds ago.
  uint64_t before(uint64_t ms) const {
    return (home_.now_ms() + clock_ahead_ms_ - ms) << (count_bits + part_bits);
  }
  // Gives a new message its stamp. To be called before anybody else has the message.
  void put_on(const mqtt::message& m) {
    last_ = std::max((last_ >> part_bits) + 1, before(0) >> part_bits) << part_bits | part_;
    m.set_stamp(last_);
  }
  static uint64_t at(int64_t ms) { return static_cast<uint64_t>(ms) << (count_bits + part_bits); }
  // For put_on_retained(): when a will was due, and in the lower bits how many tenths of a second
  // before that its connection began.
  static uint64_t of_will(int64_t connected_ms, int64_t due_ms) {
    return at(due_ms) | std::clamp<int64_t>((due_ms - connected_ms + 99) / 100, 0, at(1) - 1);
  }
  // A retained message replaces what this node has, `kept`. Other nodes compare its stamp, so that
  // follows the time of day, also when it is corrected. The message may come with an earlier time,
  // as `at(ms)` or of_will(). Then it replaces nothing that was published elsewhere since it was
  // due, nor what this node has not heard and is later than the beginning of its connection.
  void put_on_retained(const mqtt::message& m, uint64_t kept) const {
    const uint64_t now = at(wall_clock_ms()), tenths = m.stamp() % at(1);
    const uint64_t due = m.stamp() ? std::min(m.stamp() - tenths, now) : now;
    if (!is_own(kept) && kept >= due + at(1) && kept < now + at(1)) kept = 0;
    const uint64_t last = std::max(due - tenths * at(100), kept) >> part_bits;
    m.set_stamp((last + 1) << part_bits | part_ | (m.stamp() ? backdated : 0));
  }
  // A retained message from another node replaces what this node has. That node may have drawn the
  // same number. Then this part takes another one, or put_on_retained() would count it as its own.
  void note_foreign(const mqtt::message& m) {
    if (is_own(m.stamp()))
      part_ ^= (1 + std::random_device{}() % ((1 << (part_bits - 1)) - 1)) << 1;
  }
  static bool is_backdated(const mqtt::message& m) { return m.stamp() & backdated; }

 private:
  static constexpr uint64_t part_bits = 10, count_bits = 12, backdated = 1;

  bool is_own(uint64_t stamp) const { return (stamp % (1 << part_bits) & ~backdated) == part_; }

  net::reactor& home_;
  uint64_t part_;
  uint64_t clock_ahead_ms_ = 0;  // of the reactor's clock
  uint64_t last_ = 0;
};

}  // namespace dunlin
