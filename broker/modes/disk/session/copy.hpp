// What a session writes to the node's store (broker/routing/store/session_store.hpp): its head, its
// subscriptions, and which messages are finished. Shards and registries write the messages.
//
// A session is stored when its client asked for an expiry above 0, from then on until it ends or
// moves to another node. All of this does nothing for other sessions.
#pragma once

#include <string_view>
#include <vector>

#include "broker/core/session_copy.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin {

class session_base;

// The client has connected or gone: writes the head. A session that is to be stored and is not yet
// gets its queue.
void store_head(session_base& s);
// `wanted`: null: the subscription has ended.
void store_subscription(session_base& s, std::string_view filter, const core::subscription* wanted);
// Whether retained messages are on their way to the client. Then it gets them again after a crash.
void store_awaits_retained(session_base& s, bool awaits);
// Messages that came past the shards, from another node. The publisher does not wait for them.
void store_messages(session_base& s, std::vector<core::delivery>& all);
// Everything that has come from another node, and is not stored yet. Returns whether the session
// has got its queue now: then store_head() follows.
bool store_copy(session_base& s, core::session_copy& c);
// The messages of `all` that are not in `left` have come twice.
void store_dropped(session_base& s, const std::vector<core::delivery>& all,
                   const std::vector<core::delivery>& left);
// The messages of `t` that are finished go from the store. Before the packet identifiers in the
// head are used up, it reserves more.
void store_progress(session_base& s, core::tally& t);
// The session ends or begins anew, or another node has it. What it had is gone after a restart.
void end_storing(session_base& s);

// Sends the session this message when all that it has written so far is on the disk, or the disk
// fails.
void when_stored(session_base& s, subscribed answer);
void when_stored(session_base& s, attach_connection&& answer);

}  // namespace dunlin
