// Joins a session to the shards: every change of its subscriptions goes to the filter's owners.
#pragma once

#include <string_view>
#include <vector>

#include "broker/routing/actors.hpp"
#include "proto/config.pb.h"

namespace dunlin {

class client_host;
class session_base;

// Subscribes in the shards, which answer with `reply`; `due` counts them. `promised` are the limits
// that the client was told. Returns the code for SUBACK.
mqtt::reason subscribe(session_base& s, const mqtt::subscribe_entry& e, uint32_t id, reply_to reply,
                       const proto::Limits& promised, uint32_t& due);
// The same without checking any limit. Returns how many shards will answer.
uint32_t add_subscription(session_base& s, const core::filter_ptr& text,
                          const core::subscription& granted, reply_to reply);
// False: there is no such subscription.
bool unsubscribe(client_host& s, std::string_view filter, reply_to reply, uint32_t& due);
// Subscribes to the filters of topics.auto_subscribe, unless the session has them.
void auto_subscribe(session_base& s);
// Subscribes in the shards to what the session has brought from another node. Returns how many
// shards will answer with `reply`.
uint32_t subscribe_again(session_base& s, reply_to reply);
// Asks the shards once more for the retained messages of all subscriptions that want them.
void ask_retained_again(session_base& s);
// For a subscription that the storage has deferred, without its retained messages. Returns how many
// shards will answer with `reply`.
uint32_t subscribe_in_shards(session_base& s, std::string_view filter,
                             const core::subscription& wanted, reply_to reply);
// Which shards answer: all, or only those of shared subscriptions, which may have sent messages
// that other members must get.
enum class answers : uint8_t { all, of_shared };
// Unsubscribes from everything in the shards. Returns how many shards will answer with `reply`.
uint32_t leave_shards(session_base& s, reply_to reply, answers wanted);
// Tells the shards of its shared subscriptions that its client has come or gone.
void announce_member(session_base& s);

}  // namespace dunlin
