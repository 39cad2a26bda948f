// How many messages of one group a member holds, for topics.shared_groups[].member_messages_max.
// Its session counts those that it has read from its inbox, and this class those that were moved
// there since. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin::inbox {

class member_holdings {
 public:
  // The session has read its inbox up to `position`, and holds `unfinished` messages of the group
  // from there. The inbox ends at `next`.
  void report(uint64_t position, uint64_t next, uint64_t unfinished) {
    // A former connection may have left messages of the group.
    if (!std::exchange(is_known_, true)) unread_.emplace_back(position, next);
    read_ = unfinished;
    std::erase_if(unread_, [&](const position_range& r) { return r.second <= position; });
    for (position_range& r : unread_) r.first = std::max(r.first, position);
    position_ = position;
  }
  // `count` messages were moved into the inbox, which then ended at `next`.
  void add(uint64_t count, uint64_t next) {
    if (count > 0 && next > position_)
      unread_.emplace_back(std::max(next - count, position_), next);
  }
  uint64_t room(uint64_t most) const {
    uint64_t held = read_;
    for (const position_range& r : unread_) held += r.second - r.first;
    return most - std::min(most, held);
  }

 private:
  std::vector<position_range> unread_;
  uint64_t position_ = 0, read_ = 0;
  bool is_known_ = false;
};

}  // namespace dunlin::inbox
