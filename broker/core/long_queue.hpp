// The rest of a stored session's long queue, behind what core::outgoing has. The messages are on
// the disk, and memory has a number for each, or one for a whole page of them (page_name.hpp). Only
// those that came last are in memory as well.
//
// Pure: a backlog asks the node's store, and gives the answers to this class.
//
//   q.add(std::move(delivery));
//   if (auto all = q.to_let_go(64); !all.empty()) ...            // ask the store for their numbers
//   q.let_go(numbers);
//   if (auto numbers = q.to_read(100); !numbers.empty()) ...     // ask the store for them
//   for (delivery& d : q.take_read(found, lost)) to_client.restore(std::move(d), ...);
//   for (delivery& d : q.take_recent(100)) ...                   // when none is on the disk alone
//   for (auto& part : q.page_out(0, 32, new_page)) ...           // tell the store
//   if (auto pages = q.to_open(100); !pages.empty()) ...         // ask the store for their entries
//   q.take_opened(lists);
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/amount.hpp"
#include "broker/core/delivery.hpp"
#include "broker/core/page_name.hpp"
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
  // Consecutive messages, by their position in the queue.
  struct range {
    size_t first = 0, messages = 1;
    bool operator==(const range&) const = default;
  };
  // A message that is on the disk alone, or a page. That has the highest QoS of its messages.
  struct stored {
    uint64_t number = 0;  // in the node's store
    // Its subscription identifiers. If `is_shared`, the share comes first, so that other entries
    // need no room for one.
    shared_text details = {};
    uint32_t expires_s = 0;  // time of day; 0: never
    uint32_t bytes : 28 = 0;
    uint32_t qos : 2 = 0;
    uint32_t retain : 1 = 0;  // of a page at the start: a part of it may expire, or has gone
    uint32_t is_shared : 1 = 0;

    void set_share(uint32_t share);  // once; 0: none
    uint32_t share() const;
    std::string_view subscription_ids() const;
    delivery to_delivery(mqtt::message_ptr msg) const;
    uint64_t expires_ms(int64_t clock_ms) const;  // as in mqtt::message
  };

  bool empty() const { return size() == 0; }
  size_t size() const { return stored_messages_ + recent_.size(); }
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

  void add(stored&& s);  // when the node starts
  void add(delivery&& d) {
    recent_bytes_ += d.msg->footprint();
    if (d.share) add_shared(d.share, {1, d.msg->footprint()});
    recent_.push_back(std::move(d));
  }

  // -- letting go of memory --
  // All messages that are in memory, if there are so many; else, or while an answer is due, none.
  std::vector<mqtt::message_ptr> to_let_go(size_t least);
  // The answer: their numbers, now that they are on the disk. 0: the store has refused the message,
  // so its publisher knows that nobody may get it, and it goes. Empty: the disk fails. Returns how
  // many were refused. `clock_ms`: what the time of day is above the broker's clock.
  // `next_number`: all messages that have passed the queue so far have lower ones.
  size_t let_go(const std::vector<uint64_t>& numbers, int64_t clock_ms, uint64_t next_number = 0);
  // Drops the first messages on the disk as long as they have expired.
  std::vector<name> drop_expired(int64_t time_of_day_ms);
  // Drops the first message on the disk, also while it is being read. Number 0: there is none.
  // A page with 0 messages: it has more, and the store learns of the drop when the page is opened.
  // A page goes as a whole if it has at most so many.
  name drop_oldest(size_t most = 1);
  struct swept {
    std::vector<name> names;  // of the messages that were on the disk alone
    std::vector<delivery> recent;
    std::vector<range> places;  // at the moment of their removal
  };
  // Drops expired messages from anywhere in the queue.
  swept sweep(sweep_step& step, int64_t clock_ms);

  // -- reading --
  // The numbers of the first messages, up to a page or about 1 MiB. None while an answer is due.
  std::vector<uint64_t> to_read(size_t most);
  // The answer. Takes the messages out. Those that cannot be read are gone: `lost` gets their
  // names.
  std::vector<delivery> take_read(std::vector<mqtt::message_ptr> found, std::vector<name>& lost);
  std::vector<delivery> take_recent(size_t most);
  // Copies of the first deliveries. Those on the disk alone come first and have no message:
  // `numbers` gets theirs, up to about `bytes_max`. A page ends both:
  // its name is the last number.
  std::vector<delivery> peek(size_t most, uint64_t bytes_max, std::vector<uint64_t>& numbers) const;

  // -- pages (long_queue_pages.cpp) --
  // After a restart, the numbers in the log decide the order. So a page takes only messages whose
  // numbers are above those of all that stay in front of it, also outside of this queue. Without
  // this call, which names the highest of those outside, the first let_go() finds a bound.
  void set_highest_in_front(uint64_t number) {
    highest_in_front_ = std::max(highest_in_front_, number);
    has_unknown_in_front_ = false;
  }
  struct page_part {
    uint64_t page = 0;  // which it begins or extends
    uint32_t share = 0;
    std::vector<stored> entries = {};
  };
  // Replaces the last messages on the disk by pages, if there are at least so many behind the first
  // `kept` ones. Each share gets pages of its own, and keeps its order.
  std::vector<page_part> page_out(size_t kept, size_t least,
                                  const std::function<uint64_t()>& new_page);
  bool has_unknown_in_front() const { return has_unknown_in_front_; }
  bool has_had_pages() const { return has_had_pages_; }
  bool awaits_pages() const { return !asked_pages_.empty(); }  // so no others can be asked for
  bool has_dropped_from_page() const { return shortened_page_ != 0; }
  // The pages among the first `ahead` messages, unless half as many can be read without them.
  std::vector<uint64_t> to_open(size_t ahead);
  struct page_changes {
    std::vector<name> dropped_before = {};  // by drop_oldest()
    std::vector<name> erased = {};
    size_t lost = 0;                 // the store does not have them
    std::vector<range> places = {};  // of those erased and lost, at the moment of their removal
    bool was_found = false;          // the queue still had such a page
  };
  // The answer: the entries of each page, which replace it.
  page_changes take_opened(std::vector<std::vector<stored>> lists);
  // The first page with a number above `after`, among the first `messages`. 0: none.
  uint64_t page_to_filter(uint64_t after, size_t messages);
  // The answer: the page's entries. It keeps those for whose index `stays` returns true.
  page_changes take_filtered(const std::vector<stored>& entries,
                             const std::function<bool(size_t)>& stays);

  // -- removing from the middle --
  // The numbers of those of the first `messages` that are on the disk alone and in no page, divided
  // as by to_read().
  std::vector<std::vector<uint64_t>> reads(size_t most, size_t messages) const;
  // They return the former positions of the erased messages. An answer of the store that is due
  // no longer fits then, and is ignored: ask again after it.
  std::vector<range> erase_stored_if(const std::function<bool(name)>& f);
  std::vector<range> erase_recent_if(const std::function<bool(const delivery&)>& f);
  std::vector<range> move_share(uint32_t share, long_queue& to);  // which is empty

  // The session ends: calls f(name) for each page or message on the disk, and g for the others.
  template <class F, class G>
  void for_each(F&& f, G&& g) const {
    for (size_t i = 0; i < stored_.size(); ++i) f(name{stored_[i].number, stored_[i].share()});
    for (size_t i = 0; i < recent_.size(); ++i) g(recent_[i]);
  }

 private:
  static constexpr uint64_t read_bytes = 1 << 20;

  name forget(const stored& s);  // which leaves the queue
  void forget(const delivery& d);
  void count(const stored& s);  // which joins the queue
  void add_shared(uint32_t share, const amount& a);
  void forget_shared(uint32_t share, const amount& a);
  name drop_first();  // message or page
  size_t extensible_page(uint32_t share, size_t kept) const;
  size_t compare(const stored& page, const std::vector<stored>& entries, size_t position,
                 page_changes& c);

  ring<stored> stored_;
  ring<delivery> recent_;  // behind them
  uint64_t stored_messages_ = 0, stored_bytes_ = 0, recent_bytes_ = 0;
  std::vector<std::pair<uint32_t, amount>> shared_;  // sorted by share
  size_t taken_ = 0;      // of recent_, since the store was asked for numbers
  uint32_t dropped_ = 0;  // of stored_, since the store was asked for messages
  uint32_t asked_ = 0;    // how many messages that was
  std::vector<uint64_t> asked_pages_;
  size_t asked_pages_end_ = 0;   // in stored_, at most
  uint64_t shortened_page_ = 0;  // the store has more messages in it
  // Numbers in the log: of all that add() has got, and see set_highest_in_front().
  uint64_t highest_ = 0, highest_in_front_ = 0;
  bool has_unknown_in_front_ = true, bound_due_ = false;
  bool numbers_due_ = false, messages_due_ = false, has_had_pages_ = false;
};

}  // namespace dunlin::core
