// Messages of $delayed/{seconds}/topic: the shard of their topic keeps them in memory, and on the
// node's disk if there is a store, until their time has come.
//
// A publisher gets its acknowledgement when its message is kept. The message counts as published
// when it is due; until then it has counters of its own. Its expiry interval runs from the PUBLISH
// on.
//
//   delayed_messages d(home(), node, disk, [this] { for (auto& e : d.take_due()) publish(e); });
//   if (!d.keep(item, from)) refuse(item);
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <vector>

#include "broker/core/delayed.hpp"
#include "broker/routing/kept_target.hpp"
#include "broker/routing/node_context.hpp"
#include "runtime/next_turn.hpp"

namespace dunlin {

class delayed_messages {
 public:
  // Calls `on_due` on the reactor when messages are due.
  delayed_messages(net::reactor& home, routing_context& n, kept_target& disk,
                   std::function<void()> on_due);

  // What the disk had when the node started, of this shard.
  void restore(std::vector<store::delayed_message> all);
  // Returns whether the node has room for the message.
  bool keep(const publish_item& item, const core::publisher& sender);
  // A bounded number of messages that are due. When there are more, on_due comes again in the next
  // turn.
  std::vector<core::delayed::entry> take_due();
  // What removes those of the last take_due() from the disk, for a caller who can write it together
  // with their receivers.
  std::vector<store::change> take_removals();
  // What removes those that were published until `until_ms` and are still on the disk.
  std::vector<store::change> take_published(uint64_t until_ms);
  // Calls f(entry, wait_ms) for each message, in the order of their times, and forgets them:
  // another node has them from now on.
  template <class F>
  void give_away(F f);

 private:
  // Otherwise a published message stays on the disk for a moment, in which rules, registries and
  // other nodes store it.
  static constexpr uint64_t settle_ms = 1000;
  struct published {
    uint64_t at_ms = 0, number = 0;
  };

  bool has_room(size_t bytes) const;
  void add(uint64_t due_ms, core::delayed::entry e);
  static store::change removed(uint64_t number);
  // For whoever gets the message it has no record.
  static uint64_t take_number(const mqtt::message& m) {
    const uint64_t number = m.number();
    m.set_number(0);
    return number;
  }
  void remove_published();
  void retry_denied(uint64_t until_ms);
  void arm();
  void ask_now() { due_now_.ask(); }
  void count_bytes();

  net::reactor& home_;
  routing_context& node_;
  kept_target& disk_;
  next_turn due_now_;
  // Each has the number of its record on the disk as its number; 0: it has none.
  core::delayed messages_;
  core::delayed denied_;         // by the end of their wait
  uint64_t rights_version_ = 0;  // with which they were denied
  uint64_t counted_bytes_ = 0;
  net::member_timer<&delayed_messages::ask_now> timer_{*this};
  std::deque<published> published_;
  size_t last_due_ = 0;  // so many at its end are of the last take_due()
  net::member_timer<&delayed_messages::remove_published> settle_timer_{*this};
};

template <class F>
void delayed_messages::give_away(F f) {
  const uint64_t now = home_.now_ms();
  std::vector<store::change> given;
  retry_denied(UINT64_MAX);
  while (messages_.messages() > 0) {
    const uint64_t due = messages_.due_ms();
    core::delayed::entry e = messages_.pop();
    if (const uint64_t number = take_number(*e.msg)) given.push_back(removed(number));
    f(std::move(e), due > now ? due - now : 0);
    home_.count().delayed.sub();
    home_.count().received_delayed.sub();
  }
  disk_.write(std::move(given));
  count_bytes();
}

}  // namespace dunlin
