// The stamps of a shard's most recently expired retained messages, in a PostgreSQL cluster. An
// older message of such a topic may still be on its way from another node, and must not be kept.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <utility>

#include "base/stable_hash.hpp"
#include "broker/mqtt/message.hpp"

namespace dunlin {

class expired_stamps {
 public:
  void add(const mqtt::message& m) {
    if (newer_.size() >= generation_max) older_ = std::exchange(newer_, {});
    newer_[stable_hash(m.topic())] = m.stamp();
  }
  // 0: no message of this topic has expired recently.
  uint64_t stamp_of(std::string_view topic) const {
    if (newer_.empty()) return 0;
    const uint64_t key = stable_hash(topic);
    for (const auto* stamps : {&newer_, &older_})
      if (const auto it = stamps->find(key); it != stamps->end()) return it->second;
    return 0;
  }

 private:
  static constexpr size_t generation_max = 14'000;
  absl::flat_hash_map<uint64_t, uint64_t> newer_, older_;  // by the hash of the topic
};

}  // namespace dunlin
