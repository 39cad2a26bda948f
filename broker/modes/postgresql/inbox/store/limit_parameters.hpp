// queue_limits as the arguments of SQL functions. Used by postgresql_store.
#pragma once

#include <algorithm>

#include "broker/modes/postgresql/inbox/store/columns.hpp"
#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin::inbox {

// Large limits mean "none", and must leave room for the sums in the SQL.
inline int64_t as_limit(uint64_t limit) {
  return static_cast<int64_t>(std::min<uint64_t>(limit, uint64_t{1} << 60));
}

inline postgresql::parameters limit_parameters(const queue_limits& l) {
  using postgresql::named;
  return postgresql::parameters(
      named("messages_max", as_limit(l.messages_max)), named("window_max", as_limit(l.window_max)),
      named("bytes_max", as_limit(l.bytes_max)), named("drops_oldest", l.drops_oldest),
      named("total_bytes_max", as_limit(l.total_bytes_max)));
}

// For find_capacity() in sql/functions/groups.sql.
inline postgresql::parameters capacity_parameters(const queue_limits& l) {
  using postgresql::named;
  const auto messages = [](const group_capacity& g) { return as_limit(g.most.messages); };
  const auto bytes = [](const group_capacity& g) { return as_limit(g.most.bytes); };
  return postgresql::parameters(
      named("share_prefixes", column<postgresql::bytea>(l.groups, &group_capacity::prefix)),
      named("share_messages", column<int64_t>(l.groups, messages)),
      named("share_bytes", column<int64_t>(l.groups, bytes)));
}

// The fields of the type queue_limits in sql/functions/types.sql, in their order.
inline postgresql::parameters limits_row(const queue_limits& l, uint64_t total_bytes_max) {
  return postgresql::parameters(
      as_limit(l.messages_max), as_limit(l.window_max), as_limit(l.bytes_max), l.drops_oldest,
      int64_t{l.grace_ms}, as_limit(total_bytes_max), as_limit(l.incoming_bytes),
      capacity_parameters(l), as_limit(l.space_max), l.counts_spools, column(l.blocking_groups));
}

}  // namespace dunlin::inbox
