// Tells whether a message came before, on another way: a session that has moved to another node may
// get a message from both nodes.
//
//   known_messages known;  known.add(*first);
//   if (known.contains(*next)) drop(next);
//
// The stamp alone does not tell: shards of different nodes may give the same stamp to messages of
// the same millisecond (broker/routing/cluster/stamps.hpp). So the content counts as well.
#pragma once

#include <absl/container/flat_hash_set.h>

#include <cstdint>

#include "base/stable_hash.hpp"
#include "broker/mqtt/message.hpp"

namespace dunlin::core {

class known_messages {
 public:
  void add(const mqtt::message& m) {
    if (m.stamp()) all_.insert(key(m));
  }
  bool contains(const mqtt::message& m) const { return m.stamp() && all_.contains(key(m)); }
  size_t size() const { return all_.size(); }
  bool empty() const { return all_.empty(); }

 private:
  static uint64_t key(const mqtt::message& m) { return m.stamp() ^ stable_hash(m.bytes()); }
  absl::flat_hash_set<uint64_t> all_;
};

}  // namespace dunlin::core
