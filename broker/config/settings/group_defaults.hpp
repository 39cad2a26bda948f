// The defaults of an entry of topics.shared_groups that depend on other keys.
#pragma once

#include "proto/config.pb.h"

namespace dunlin {

inline bool keeps_order(proto::Topics::Strategy s) {
  using proto::Topics;
  return s == Topics::STICKY || s == Topics::HASH_CLIENT || s == Topics::HASH_TOPIC;
}

// member_messages_max cannot work with a strategy that keeps the order.
inline proto::Topics::Strategy strategy_of(const proto::Topics::SharedGroup& g,
                                           const proto::Topics& all) {
  const bool cannot_inherit = g.has_member_messages_max() && keeps_order(all.shared_strategy());
  return g.has_strategy() || cannot_inherit ? g.strategy() : all.shared_strategy();
}

inline bool blocks_publishers(const proto::Topics::SharedGroup& g, const proto::Limits& limits) {
  if (g.filters().empty()) return false;
  return g.has_when_blocked() ? g.when_blocked() != proto::Topics::SharedGroup::DROP
                              : limits.queue_full() != proto::Limits::DROP_OLDEST;
}

}  // namespace dunlin
