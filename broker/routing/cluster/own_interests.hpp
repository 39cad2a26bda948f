// What the clients of one shard or registry want, as the other nodes are told it.
//
// Pure. A topic or client ID is told as a key of 64 bits: its slot (base/stable_hash.hpp) and a
// hash. Two topics with one key would only cost a message that finds no subscriber. Filters with
// wildcards and members of shared subscriptions are told as text.
//
//   own_interests own;
//   own.add(topic_key("a/b"));  own.add(topic_key("a/b"));  own.remove(topic_key("a/b"));
//   while (own.changed()) own.take_changes(message);   // "a/b" was added
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/flat_hash_set.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "proto/cluster.pb.h"

namespace dunlin {

// In the postgresql mode, a persistent session gets QoS 1 and 2 messages through its inbox, so its
// node needs no copy of them. Such a subscription is announced with another key or text.
struct interest {
  static constexpr uint32_t all = 1, outside_inboxes = 2;
};
inline uint64_t outside_inboxes_key(uint64_t key) { return key ^ 1; }  // in the same slot
inline constexpr std::string_view outside_inboxes_suffix{"\0000", 2};  // NUL and '0'

inline bool within(const proto::Interests::Slots& s, uint32_t slot) {
  return slot >= s.first() && slot <= s.last();
}

// Of keys and texts. It follows each change, because there may be millions of them.
struct interests_digest {
  uint64_t count = 0, sum = 0;
  void add(uint64_t hash) { ++count, sum += hash * 0x9e3779b97f4a7c15ull; }
  void remove(uint64_t hash) { --count, sum -= hash * 0x9e3779b97f4a7c15ull; }
};

class own_interests {
 public:
  // The calls are counted: the other nodes hear only of the first add and of the last remove.
  void add(uint64_t key);
  void remove(uint64_t key);
  void add_text(std::string_view text);
  void remove_text(std::string_view text);

  bool changed() const { return !touched_keys_.empty() || !touched_texts_.empty(); }
  // Moves a page of the changes to `i`.
  void take_changes(proto::Interests& i);
  void forget_changes();

  // A node that is new here is told everything, in pages.
  struct position {
    uint64_t key = 0;
    std::string text = {};
  };
  // Adds a page and moves `at` to the next one. False: that was the last page.
  bool add_page(position& at, proto::Interests& i) const;

  const interests_digest& digest() const { return digest_; }

 private:
  absl::btree_map<uint64_t, uint32_t> keys_;
  absl::btree_map<std::string, uint32_t> texts_;
  // What was added or removed since the last changes were told, or both.
  absl::flat_hash_set<uint64_t> touched_keys_;
  absl::flat_hash_set<std::string> touched_texts_;
  interests_digest digest_;
};

}  // namespace dunlin
