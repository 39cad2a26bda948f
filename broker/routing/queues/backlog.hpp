// What waits on the node's disk for one session, or for one group under one queue number. It asks
// the store what core::long_queue needs to know, and tells it what was dropped.
//
// While the node has many waiting messages, it moves its newest ones into pages.
//
// Its owner decides when to read and when to free memory, and finishes the stored messages that it
// gets, also those in core::tally::finished. Everything runs on the owner's reactor.
//
//   auto b = std::make_shared<backlog>(node, queue);
//   b->attach(home, [](const backlog::answer& a) { take(a(tally)); });
//   b->add(std::move(delivery));  b->let_go(50);
//   take(b->read(500, tally));  b->write();
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "broker/core/long_queue.hpp"
#include "broker/core/outgoing.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

// How much memory the entries of all waiting messages take, by thresholds that rise.
enum class index_size : uint8_t { small, over_half_of_budget, over_budget, at_limit };
index_size index_size_of(const routing_context& n);

class backlog : public std::enable_shared_from_this<backlog> {
 public:
  using reason = uint64_t core::tally::*;
  using message_filter = std::function<bool(const mqtt::message&)>;

  struct result {
    std::vector<core::delivery> messages = {};  // which have left the backlog
    size_t maybe_sent = 0;  // so many of the first ones, before the node started
    size_t unreadable = 0;
    bool can_read = false, can_let_go = false;  // the answer that was due for that has come
  };
  // An answer of the store. The owner has to call it at once.
  using answer = std::function<result(core::tally&)>;

  // `page_bits` are set in the numbers of its pages.
  backlog(routing_context& n, uint64_t queue, uint64_t page_bits = 0)
      : node_(n), queue_(queue), page_bits_(page_bits) {}
  // Before anything that asks the store.
  void attach(net::reactor& home, std::function<void(const answer&)> owner) {
    home_ = &home;
    owner_ = std::move(owner);
  }

  const core::long_queue& waiting() const { return waiting_; }
  core::amount length() const { return {waiting_.size(), waiting_.bytes()}; }
  core::amount expired() const;  // of the first ones
  // When sweep() is due for an entry that restore() gets.
  uint64_t expires_ms(const core::long_queue::stored& s) const {
    return may_be_sparse(s) ? 0 : s.expires_ms(clock_ms());
  }
  // The receiver may have got so many of the first messages before the node started.
  size_t maybe_sent() const { return maybe_sent_; }
  void set_maybe_sent(size_t messages) { maybe_sent_ = messages; }
  // Copies of the first messages. Calls `done` on any thread.
  using peeked = std::function<void(const std::vector<core::delivery>&)>;
  void peek(size_t most, const peeked& done) const;

  // -- messages come --
  void add(core::delivery&& d) { waiting_.add(std::move(d)); }
  // Stores copies, and in the same write finishes what the tally lists.
  void add_copies(std::vector<core::delivery> all, core::tally& t);
  // As in core::long_queue.
  void set_highest_in_front(uint64_t number) { waiting_.set_highest_in_front(number); }
  void restore(std::span<core::long_queue::stored> all);  // when the node starts
  // Frees the memory of the newest messages, if there are at least so many.
  // `is_read`: a receiver is connected. `in_front` lists the owner's stored messages that precede
  // the backlog. Without it, all that is on its way to the backlog by now stays out of pages.
  using message_list = std::function<std::vector<mqtt::message_ptr>()>;
  void let_go(size_t least, bool is_read, const message_list& in_front = {});

  // -- messages go --
  // The first messages. Those that are on the disk alone come with an answer.
  result read(size_t most, core::tally& t);
  // Gives the owner an answer that lets it read.
  void wake_owner();
  // Moves the messages of a shared subscription. They stay in the store.
  void move_share(uint32_t share, backlog& to);

  // -- messages that nobody gets; write() has to follow --
  // There has to be one. It may drop up to `most` at once.
  void drop_oldest(core::tally& t, reason why, size_t most = 1);
  void drop_expired(core::tally& t);  // of the first ones
  // Pages of which only a part has expired follow in the background, with answers.
  void sweep(core::sweep_step& step, core::tally& t);
  // Of all that waits now, the receiver gets only the messages for which f returns true.
  void keep_only(message_filter f);
  // Deletes the other ones without waiting for the receiver. It reads in the background.
  void purge(message_filter f, core::tally& t);
  bool is_purging() const { return purges_ > 0; }
  // Tells the store which of its messages were dropped unread. Returns their names.
  std::vector<core::long_queue::name> write();
  // Deletes everything from the store. The backlog must end then.
  void discard(core::tally& t);

 private:
  using names = std::vector<core::long_queue::name>;
  struct filter {
    size_t left = 0;  // of the first messages
    std::shared_ptr<message_filter> wants;
  };
  struct purge_scan;

  static bool may_be_sparse(const core::long_queue::stored& s) {
    return core::is_page(s.number) && s.retain;
  }
  int64_t clock_ms() const { return node_.disk->clock_ms(); }
  result pass_on(std::vector<core::delivery> all, core::tally& t);
  void drop_unread(const names& all, core::tally& t, reason why);
  void note_gone(const core::long_queue::range& gone);
  void note_erased(const std::vector<core::long_queue::range>& rising);
  void send(store::page_request r, const names& unread = {}) const;
  void page_out(bool is_read);
  void ask_for_pages();
  result take_changes(const core::long_queue::page_changes& c, core::tally& t, uint64_t closes,
                      reason why = &core::tally::refused);
  void watch_page(uint64_t page, std::span<const core::long_queue::stored> entries);
  void forget_page(uint64_t page);
  void sweep_page();
  size_t left_to(const purge_scan& scan) const;
  void purge_page(uint64_t page);
  void continue_purge(const std::shared_ptr<purge_scan>& scan);
  // Makes the callback for the store. f(its argument, tally) becomes an answer, unless the backlog
  // has ended by then.
  template <class Argument, class F>
  std::function<void(Argument)> later(F f);

  routing_context& node_;
  const uint64_t queue_, page_bits_;
  net::reactor* home_ = nullptr;
  std::function<void(const answer&)> owner_;
  core::long_queue waiting_;
  size_t maybe_sent_ = 0;
  size_t purges_ = 0;  // that have not ended
  std::vector<filter> filters_;
  std::vector<std::shared_ptr<purge_scan>> page_purges_;  // the first one runs
  size_t to_open_ = 0;                                    // messages that should be readable
  absl::btree_map<uint64_t, uint64_t> sweep_ms_;  // by page: when some of it will have expired
  absl::btree_set<uint64_t> to_sweep_;            // pages whose time has come
  names dropped_;                                         // since the last write()
};

// Those of the stored sessions on this reactor. Null: the node's sessions have none.
store::node_store::queues* session_backlogs(routing_context& n, const net::reactor& home);

}  // namespace dunlin
