// The session's part in returning the messages of shared subscriptions that its client has left
// behind. broker/routing/absent_members.hpp decides when they return.
#pragma once

#include <absl/container/flat_hash_map.h>

#include "broker/core/session_state.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin {

class session;
class session_base;

// Of the groups that the session has left, unless more messages may be on their way.
void forget_groups_without_messages(session_base& s);
// The store has the messages of a group that the session has left, but not its name. Takes the
// names from `known`, by core::share_of, and hands the unsent messages over again.
void recall_left_groups(session& s, const absl::flat_hash_map<uint32_t, core::filter_parts>& known);

// Tells the shards of which groups a stored offline session holds messages.
void announce_absence(session_base& s);
// Gives the group's unacknowledged QoS 1 messages, and its unsent ones, to persistent members.
void return_overdue(session& s, const return_unsent& request);

}  // namespace dunlin
