// What waits for a stored session behind the first messages of its queue: on the node's disk, and
// not in memory (core/long_queue.hpp). Its client gets it page by page.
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
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "broker/core/outgoing.hpp"
#include "broker/routing/store/node_store.hpp"

namespace dunlin {

class deliveries;
class session_base;

class disk_queue {
 public:
  disk_queue(session_base& s, deliveries& d);

  size_t messages() const { return rest_ ? rest_->waiting.size() : 0; }
  uint64_t bytes() const { return rest_ ? rest_->waiting.bytes() : 0; }
  core::amount expired() const;  // of the first ones

  // When the node starts. The client may have got the first `sent` messages.
  void restore(std::span<core::long_queue::stored> all, size_t sent);

  // Takes a new message if its place is here. Otherwise core::outgoing gets it.
  bool take(core::delivery& d, const core::outgoing::limits& l, uint64_t now_ms, core::tally& t);
  // Makes room by at least one message. There has to be one.
  void drop_oldest(core::tally& t);
  void sweep(core::sweep_step& step, core::tally& t);
  // All new messages of this moment have been taken.
  void let_go();
  // Gives core::outgoing more messages when it has few, at once or when the disk has answered.
  void refill();
  // Of all that waits now, the client gets only the topics for which f returns true.
  void keep_only(std::function<bool(std::string_view topic)> f);
  // Deletes the other topics without waiting for the client. It reads the queue in the background.
  void purge(std::function<bool(std::string_view topic)> f);
  // Moves the messages of a shared subscription. They stay in the store.
  void take_shared(uint32_t share, core::long_queue& to);
  // Calls f when everything is in memory; false: it is by now, and f is not called.
  bool when_all_is_in_memory(std::function<void()> f);
  // The session ends. `stays_on_disk`: only this process ends.
  void clear(core::tally& t, bool stays_on_disk = false);

 private:
  using names = std::vector<core::long_queue::name>;
  struct purge_scan;
  void continue_purge(const std::shared_ptr<purge_scan>& scan);
  void note_erased(const std::vector<size_t>& positions);
  size_t in_memory_max() const;
  bool leaves_in_front(size_t size, const core::outgoing::limits& l);
  void begin();
  void end();
  void end_if_empty();
  void note_size();
  void drop_expired(core::tally& t);
  void remove(const names& first, uint64_t& counted);
  void remove_from_store(const names& all);
  void give(std::vector<core::delivery> all);
  void pass(size_t n);  // so many of the first messages have left the queue
  void numbered(const std::vector<uint64_t>& numbers);
  void came(std::vector<mqtt::message_ptr> found);
  // Calls f(a disk_queue of the session, answer) on the session's reactor, unless the queue has
  // ended by then.
  template <class Answer, class F>
  std::function<void(Answer)> later(F f);

  session_base& session_;
  deliveries& deliveries_;
  store::session_backlog* rest_ = nullptr;  // null: there is none
  uint64_t left_bytes_ = 0;  // that take() has left to core::outgoing, which gets them afterwards
};

}  // namespace dunlin
