// The retained messages of one shard, ordered by topic (MQTT 5.0 section 3.3.1.3).
//
// Because of the order a wildcard subscription skips the topics that it cannot match, and can be
// served in pages: a million matches neither block the shard nor fill its memory.
//
//   retained store({.messages_max = 1'000'000, .bytes_max = 1 << 30});  store.set(msg);
//   retained::budget page{.messages = 100};
//   auto p = store.collect("a/+/c", "", page, now_ms, [](const mqtt::message_ptr& m) { ... });
//   if (!p.done) ...  // call collect() again with p.next instead of ""
#pragma once

#include <absl/container/btree_set.h>
#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/stable_hash.hpp"
#include "broker/mqtt/message.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::core {

class retained {
 public:
  struct limits {
    uint64_t messages_max;
    uint64_t bytes_max;
  };
  explicit retained(const limits& l) : limits_(l) {}
  void set_limits(const limits& l) { limits_ = l; }  // existing messages stay

  // Keeps the message in place of an earlier one with its topic; an empty payload removes that one.
  // False when a limit is reached.
  bool set(const mqtt::message_ptr& m);

  // What one page may take: matches, their bytes (the last match may exceed them) and topics
  // examined. collect() subtracts what it used.
  struct budget {
    size_t messages;
    size_t bytes = ~size_t{0};
    size_t topics = ~size_t{0};
  };
  // Calls f for each match from topic `from` on (empty: the first) until the budget is used up.
  struct progress {
    bool done = true;
    std::string next;
  };
  template <class F>
  progress collect(std::string_view filter, std::string_view from, budget& b, uint64_t now_ms,
                   F&& f);
  // False when collect() would find nothing. This costs one look-up, and most subscriptions stop
  // here.
  bool may_match(std::string_view filter) const {
    const std::string_view first = first_topic(filter);
    const auto it = by_topic_.lower_bound(first);
    return it != by_topic_.end() && in_range((*it)->topic(), first, mqtt::has_wildcard(filter));
  }

  // -- in a cluster, where every node has all retained messages --
  // From now on it remembers what was removed, and has sums that tell whether two nodes agree.
  void compare_with_others() { copies_ = std::make_unique<copies>(); }
  // Whether the topic's last retained message had this payload, which may be the empty one.
  bool is_last(const mqtt::message& m) const;
  // Null: the topic has no message.
  mqtt::message_ptr find(std::string_view topic) const;
  // The stamp of the topic's message or of its removal; 0: none.
  uint64_t stamp_of(std::string_view topic) const;
  // One for each slot (base/stable_hash.hpp).
  const std::vector<uint64_t>& sums() const { return copies_->sums; }
  // Calls f for each message from topic `from` on, but for $SYS, until f returns false. Then, or
  // after so many topics, `next` is where to go on. At the end call for_each_removal().
  template <class F>
  progress for_each(std::string_view from, size_t topics, uint64_t now_ms, F&& f);
  template <class F>
  void for_each_removal(F&& f) const {
    for (const auto& [topic, stamp] : copies_->removed) f(topic, stamp);
  }
  // Forgets removals with a lower stamp, and the oldest ones where there are more than `most` (not
  // 0). Returns their topics.
  std::vector<std::string> forget_removals(uint64_t before_stamp, size_t most);
  size_t removals() const { return copies_->removed.size(); }

  uint64_t next_expiry_ms() const {
    return by_expiry_.empty() ? mqtt::message::never : by_expiry_.begin()->first;
  }
  // Drops and returns the message that expires first. There has to be one.
  mqtt::message_ptr drop_next_to_expire();
  // Topics whose message has expired and was dropped since the last call.
  std::vector<std::string> take_expired() { return std::exchange(expired_, {}); }
  // The node's own messages ($SYS) are no other node's and no client's.
  static bool is_own(const mqtt::message& m) {
    return m.topic().starts_with("$SYS/") && !m.topic().starts_with(mqtt::gateway_prefix);
  }

  // Without those that the node publishes about itself ($SYS).
  size_t messages() const { return by_topic_.size() - own_; }
  uint64_t bytes() const { return bytes_; }

 private:
  struct topic_less {
    using is_transparent = void;
    static std::string_view topic(const mqtt::message_ptr& m) { return m->topic(); }
    static std::string_view topic(std::string_view t) { return t; }
    template <class A, class B>
    bool operator()(const A& a, const B& b) const {
      return topic(a) < topic(b);
    }
  };
  using set_type = absl::btree_set<mqtt::message_ptr, topic_less>;

  // The common beginning of all topics that the filter matches, which sorts before them.
  static std::string_view first_topic(std::string_view filter) {
    const size_t literal = std::min(filter.find_first_of("+#"), filter.size());
    // "a/#" matches "a" too, which sorts before "a/".
    const bool parent = literal > 0 && filter.size() == literal + 1 && filter.back() == '#';
    return filter.substr(0, literal - parent);
  }
  static bool in_range(std::string_view topic, std::string_view first, bool wild) {
    return wild ? topic.substr(0, first.size()) == first : topic == first;
  }
  // The next topic that the filter may match, after one that it does not. `bound` is scratch space.
  set_type::iterator skip(std::string_view filter, set_type::iterator mismatch, std::string& bound);
  struct copies {
    std::vector<uint64_t> sums = std::vector<uint64_t>(slot_count);
    absl::flat_hash_map<std::string, uint64_t> removed = {};  // stamps
  };
  // Adds the message to the sum of its slot; a second time takes it out again.
  void toggle(const mqtt::message& m);
  void add_expiry(const mqtt::message& m) {
    if (m.expires_ms() != mqtt::message::never) by_expiry_.insert({m.expires_ms(), &m});
  }
  void remove_expiry(const mqtt::message& m) {
    if (m.expires_ms() != mqtt::message::never) by_expiry_.erase({m.expires_ms(), &m});
  }
  set_type::iterator drop_expired(set_type::iterator it) {
    expired_.emplace_back((*it)->topic());
    return drop(it);
  }
  set_type::iterator drop(set_type::iterator it) {
    own_ -= is_own(**it);
    remove_expiry(**it);
    if (copies_) toggle(**it);
    bytes_ -= (*it)->footprint();
    return by_topic_.erase(it);
  }

  limits limits_;
  set_type by_topic_;
  absl::btree_set<std::pair<uint64_t, const mqtt::message*>> by_expiry_;  // those that have one
  size_t own_ = 0;
  uint64_t bytes_ = 0;
  std::vector<std::string> expired_;
  std::unique_ptr<copies> copies_;  // null: this node is alone
};

template <class F>
retained::progress retained::for_each(std::string_view from, size_t topics, uint64_t now_ms,
                                      F&& f) {
  auto it = by_topic_.lower_bound(from);
  for (; it != by_topic_.end() && topics > 0; --topics) {
    if ((*it)->expired(now_ms)) {
      it = drop_expired(it);
      continue;
    }
    const bool more = is_own(**it) || f(*it);
    ++it;
    if (!more) break;
  }
  if (it == by_topic_.end()) return {};
  return {false, std::string((*it)->topic())};
}

template <class F>
retained::progress retained::collect(std::string_view filter, std::string_view from, budget& b,
                                     uint64_t now_ms, F&& f) {
  const bool wild = mqtt::has_wildcard(filter);
  const std::string_view first = first_topic(filter);
  auto it = by_topic_.lower_bound(from.empty() ? first : from);
  std::string bound;
  while (it != by_topic_.end()) {
    const std::string_view topic = (*it)->topic();
    if (!in_range(topic, first, wild)) break;
    if (b.messages == 0 || b.bytes == 0 || b.topics == 0) return {false, std::string(topic)};
    --b.topics;
    if ((*it)->expired(now_ms)) {
      it = drop_expired(it);
      continue;
    }
    if (wild && !mqtt::matches(filter, topic)) {
      it = skip(filter, it, bound);
      continue;
    }
    f(*it);
    --b.messages;
    b.bytes -= std::min(b.bytes, (*it)->footprint());
    if (!wild) break;
    ++it;
  }
  return {};
}

}  // namespace dunlin::core
