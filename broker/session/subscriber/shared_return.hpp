// The session's part in giving other members of a shared subscription what its client will not get.
// For a client that is away, broker/routing/absent_members.hpp decides when.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <memory>
#include <vector>

#include "broker/core/session_state.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin {

class client_host;
class session;
class session_base;
struct backlog_part;

// The session ends: `shared` are the subscriptions that it had.
void return_all_shared(client_host& s, const std::vector<core::filter_parts>& shared);
// The messages that were never sent, of one shared subscription (core::share_of) or of all (0).
void return_unsent_shared(client_host& s, uint32_t share);
// The same at a shard's request. The client may have unsubscribed since the shard sent them.
void return_unsent_shared(client_host& s, const return_unsent& request);
// The unsent messages that the queue of a group (core::share_of) has lent.
void return_unsent_loans(client_host& s, uint32_t share);
// Takes a group's unsent messages if at least `paged_min` of them are paged out; else null.
std::shared_ptr<backlog_part> take_backlog(client_host& s, const core::filter_parts& of,
                                           size_t paged_min = 1);
// For messages that were on their way when the session ended or began anew.
void return_past(client_host& s, std::vector<core::delivery>& items);
// For messages that were on their way when the client went. Those that it can keep stay in `items`,
// in order. The shards ask for them if another member is connected.
void return_late(client_host& s, std::vector<core::delivery>& items);
// For messages that were on their way when their subscription was withheld. The others stay.
void return_to_withheld_groups(client_host& s, std::vector<core::delivery>& items);

// Of the groups that the session has left, unless more messages may be on their way.
void forget_groups_without_messages(client_host& s);
// The store has the messages of a group that the session has left, but not its name. Takes the
// names from `known`, by core::share_of, and hands the unsent messages over again.
void recall_left_groups(session& s, const absl::flat_hash_map<uint32_t, core::filter_parts>& known);

// Tells the shards of which groups a stored offline session holds messages.
void announce_absence(session_base& s);
// Gives the group's unacknowledged QoS 1 messages, and its unsent ones, to persistent members.
void return_overdue(session& s, const return_unsent& request);

}  // namespace dunlin
