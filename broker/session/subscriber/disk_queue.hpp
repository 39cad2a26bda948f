// What waits for a stored session behind the first messages of its queue: on the node's disk, and
// not in memory (routing/queues/backlog.hpp). Without a disk, it is empty and takes nothing.
//
// Few sessions have such a queue. So it is no member of the session, but of the store
// (store::node_store::long_queues).
//
//   disk_queue rest(session, deliveries);
//   if (!rest.take(delivery, limits, now_ms, tally)) to_client.offer(...);
//   rest.let_go();  rest.refill();
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "broker/core/outgoing.hpp"
#include "broker/routing/queues/backlog.hpp"

namespace dunlin {

class deliveries;
class session_base;

core::amount length_on_disk(session_base& s);
bool is_purging_on_disk(session_base& s);
// Without the messages that have returned with return_set_aside().
const core::long_queue& waiting_on_disk(session_base& s);
core::amount expired_on_disk(session_base& s);  // of the first ones

// As session_storage::set_aside(). The copy is stored under the session's queue, so after a restart
// it is in that queue like any other message.
void set_aside_on_disk(session_base& s, core::delivery d);
// Stores the copies and finishes their originals in one write, so that no crash leaves both.
void store_set_aside(session_base& s, core::tally& t);

class disk_queue {
 public:
  disk_queue(session_base& s, deliveries& d);

  void peek(size_t most, const backlog::peeked& done) const;

  // When the node starts. The client may have got the first `sent` messages.
  // `highest_in_front`: as in core::long_queue.
  void restore(std::span<core::long_queue::stored> all, size_t sent, uint64_t highest_in_front);

  // Takes a new message if its place is here. Otherwise core::outgoing gets it.
  bool take(core::delivery& d, const core::outgoing::limits& l, uint64_t now_ms, core::tally& t);
  // Removes those that it takes, and calls let_go().
  void take(std::vector<core::delivery>& all, const core::outgoing::limits& l, core::tally& t);
  // Makes room by at least one message. There has to be one.
  void drop_oldest(core::tally& t);
  void sweep(core::sweep_step& step, core::tally& t);
  // All new messages of this moment have been taken.
  void let_go();
  // Gives core::outgoing more messages when it has few, at once or when the disk has answered.
  void refill();
  // As in backlog.
  void keep_only(const backlog::message_filter& f);
  void purge(const backlog::message_filter& f);
  void take_shared(uint32_t share, backlog& to);
  // Those messages precede the backlog.
  void return_set_aside();
  // Calls f when everything is in memory; false: it is by now, and f is not called.
  bool when_all_is_in_memory(std::function<void()> f);
  // The session ends. `stays_on_disk`: only this process ends.
  void clear(core::tally& t, bool stays_on_disk = false);

 private:
  size_t in_memory_max() const;
  size_t messages_to_read();
  bool leaves_in_front(size_t size, const core::outgoing::limits& l);
  backlog& front() const;
  template <class F>
  void for_each_part(const F& f);
  void attach(backlog& b);
  void begin();
  void end();
  void end_if_empty();
  void note_size();
  void write();
  void give(backlog::result r, core::tally& t);
  void take_answer(backlog& from, const backlog::answer& a);
  void put_back(const backlog& from, std::vector<core::delivery> messages);

  session_base& session_;
  deliveries& deliveries_;
  backlog* rest_ = nullptr;  // null: there is none
  uint64_t left_bytes_ = 0;  // that take() has left to core::outgoing, which gets them afterwards
};

}  // namespace dunlin
