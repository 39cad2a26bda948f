// The client's own messages that wait for the retained messages of its new subscriptions. Pure.
//
// Applications subscribe, publish a marker to themselves, and take it for the end of the retained
// messages. All that arrives on such a topic waits, so that the topic keeps its order. A part of
// `client`, which decides when the wait ends.
#pragma once

#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "base/stable_hash.hpp"
#include "broker/core/amount.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin {

class own_copies {
 public:
  void note_feed(uint16_t shard, bool is_open) {
    feeds_.erase(shard);
    if (is_open) feeds_.insert(shard);
  }
  bool has_feeds() const { return !feeds_.empty(); }
  void note_published(std::string_view topic) {
    if (topics_.size() < most.messages) topics_.insert(stable_hash(topic));
  }

  // Takes the messages that have to wait out of `d`, and returns their number.
  uint32_t hold(deliver& d) {
    return static_cast<uint32_t>(std::erase_if(d.items, [&](core::delivery& item) {
      if (item.exempt || item.share != 0 || !topics_.contains(stable_hash(item.msg->topic())))
        return false;
      waiting_ += {1, item.msg->footprint()};
      for (const auto& report : d.reports)
        if (report->note(*item.msg, true)) break;
      held_.push_back(std::move(item));
      return true;
    }));
  }
  // If so, the wait ends early.
  bool is_full() const { return waiting_.exceeds(most); }
  std::vector<core::delivery> take_held() { return std::move(held_); }

 private:
  static constexpr core::amount most{1000, 1 << 20};

  absl::flat_hash_set<uint16_t> feeds_;   // the shards that have more retained messages
  absl::flat_hash_set<uint64_t> topics_;  // hashes
  std::vector<core::delivery> held_;
  core::amount waiting_;
};

}  // namespace dunlin
