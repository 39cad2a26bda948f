// Sends retained messages to new subscriptions in pages; the receivers take turns.
//
// Pure; each shard has one. A receiver gets its next page only after it has confirmed the last one
// by credit(), so a subscription that matches a million messages takes the memory of one page, and
// no message is dropped. A page is limited in messages, bytes and topics examined. A message that
// the receiver got when it was published is not sent to it again as a retained one.
//
//   retained_feeds<session*, int> feeds;
//   feeds.add(to, {.filter = filter_ptr("a/#"), .options = 1});
//   while (feeds.runnable()) {
//     const auto page = feeds.next(store, budget, now_ms, append);  // append(to, options, message)
//     if (page.number != 0) send(page);                             // answered by credit()
//   }
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <deque>
#include <list>
#include <string>
#include <utility>

#include "broker/core/filter.hpp"
#include "broker/core/retained.hpp"

namespace dunlin::core {

// Receiver is a pointer. Options is what the subscription asked for; it is passed on to `give`.
template <class Receiver, class Options>
class retained_feeds {
 public:
  static constexpr size_t already_sent_max = 10'000;  // above it some are sent twice
  struct job {
    filter_ptr filter;
    Options options{};
    std::string next{};  // the topic to continue with; empty: the first
    absl::flat_hash_set<const mqtt::message*> already_sent{};  // sent when they were published
  };
  struct page {
    Receiver to = nullptr;
    uint64_t number = 0;  // to be confirmed by credit(); 0: there was nothing to send
  };

  // Starts from the first topic, also when the receiver has subscribed to this filter before.
  void add(Receiver to, job j) {
    feed& f = feeds_[to];
    const auto [at, added] = f.by_filter.try_emplace(j.filter);
    if (added) at->second = f.jobs.emplace(f.jobs.end());
    *at->second = std::move(j);
    queue(to, f);
  }
  void stop(Receiver to, std::string_view filter) {
    auto it = feeds_.find(to);
    if (it == feeds_.end()) return;
    feed& f = it->second;
    const auto at = f.by_filter.find(filter);
    if (at == f.by_filter.end()) return;
    f.jobs.erase(at->second);
    f.by_filter.erase(at);
  }
  // The receiver ends. It may stay in the queue of turns; next() then finds nothing for it.
  void forget(Receiver to) { feeds_.erase(to); }
  void credit(Receiver to, uint64_t number) {
    auto it = feeds_.find(to);
    if (it == feeds_.end() || it->second.unconfirmed != number) return;
    it->second.unconfirmed = 0;
    queue(to, it->second);
  }

  // To be called for each message that becomes a retained one while the receiver has subscriptions
  // here. `sent` says whether the receiver got it as a live message. (Also needed when it did not:
  // the message may have the address of an earlier one that has been replaced.)
  void published(Receiver to, const mqtt::message_ptr& m, bool sent) {
    auto it = feeds_.find(to);
    if (it == feeds_.end()) return;
    for (job& j : it->second.jobs) {
      if (!mqtt::matches(j.filter.view(), m->topic())) continue;
      if (!sent)
        j.already_sent.erase(m.get());
      else if (j.already_sent.size() < already_sent_max)
        j.already_sent.insert(m.get());
    }
  }

  bool empty() const { return feeds_.empty(); }
  // Whether further pages may follow for this receiver.
  bool has_jobs(Receiver to) const {
    const auto it = feeds_.find(to);
    return it != feeds_.end() && !it->second.jobs.empty();
  }
  bool runnable() const { return !turn_.empty(); }

  // Makes the page of the receiver whose turn it is: calls give(receiver, options, message) for
  // each.
  template <class Give>
  page next(retained& store, retained::budget& b, uint64_t now_ms, Give&& give) {
    const Receiver to = turn_.front();
    turn_.pop_front();
    const auto it = feeds_.find(to);
    if (it == feeds_.end() || !it->second.queued) return {to, 0};
    feed& f = it->second;
    f.queued = false;
    bool any = false;
    while (!f.jobs.empty() && b.messages > 0 && b.bytes > 0 && b.topics > 0) {
      job& j = f.jobs.front();
      auto at = store.collect(j.filter.view(), j.next, b, now_ms, [&](const mqtt::message_ptr& m) {
        if (j.already_sent.contains(m.get())) return;
        any = true;
        give(to, j.options, m);
      });
      j.next = std::move(at.next);
      if (!at.done) break;
      f.by_filter.erase(j.filter);
      f.jobs.pop_front();
      if (b.topics > 0) --b.topics;  // a search that finds nothing is work too
    }
    if (any) {
      f.unconfirmed = ++last_;
      return {to, last_};
    }
    if (f.jobs.empty())
      feeds_.erase(it);
    else
      queue(to, f);
    return {to, 0};
  }

 private:
  struct feed {
    std::list<job> jobs;
    absl::flat_hash_map<filter_ptr, typename std::list<job>::iterator, text_hash, text_equal>
        by_filter;
    uint64_t unconfirmed = 0;  // the page that the receiver has not confirmed; 0: none
    bool queued = false;
  };

  void queue(Receiver to, feed& f) {
    if (f.queued || f.unconfirmed != 0) return;
    f.queued = true;
    turn_.push_back(to);
  }

  absl::flat_hash_map<Receiver, feed> feeds_;
  std::deque<Receiver> turn_;
  uint64_t last_ = 0;
};

}  // namespace dunlin::core
