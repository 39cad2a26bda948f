// The keys and values of the store, in the families of store::family:
//   meta      "format", "numbers", "alive"   (ledger.cpp)
//             "checkpoint/", a number         what was in flight at a stop (checkpoint.hpp)
//             "exchanges", "exchange/", more  open QoS 2 exchanges (exchange_table.hpp)
//             "connection/", a channel ID     its tcpclean is due (stored_connections.hpp)
//   sessions  queue, 'h'                      a session's head
//             queue, 's', topic filter        one of its subscriptions
//             queue, 'r'                      retained messages are on their way to its client
//   groups    a segment's number              who waits for which message, and what is finished
//   messages  the first message's number      some messages (pieces.hpp)
//             0xff, and more                  pages of long queues (pages.hpp)
//   kept      'r', 'd', 'w' or 'o', and more  retained messages and the like (kept_records.hpp)
//
// Each value begins with its version, but for single numbers. Readers know all versions that a
// release has written.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.hpp"
#include "broker/routing/store/session_store.hpp"

namespace dunlin::store {

// -- sessions --

change put_head(uint64_t queue, const head& h);
change remove_head(uint64_t queue);
change put_subscription(uint64_t queue, std::string_view filter, const core::subscription& s);
change remove_subscription(uint64_t queue, std::string_view filter);
change put_awaits_retained(uint64_t queue, bool awaits);

// Adds what the key says to the session. False: the value is damaged or of a newer version.
bool read_session_part(std::string_view key, std::string_view value, stored_session& into);
inline uint64_t queue_of(std::string_view key) { return key_number(key.substr(0, 8)); }
inline bool is_head(std::string_view key) { return key.size() == 9 && key[8] == 'h'; }

// -- queue numbers that belong to groups (routing/queues/directory.hpp) --

// Each subscription of such a record names a group.
// The name of the node keeps its ID apart from others in an import of several stores.
head head_for_groups(std::string_view node, uint64_t queue, bool is_declared);
inline bool is_for_groups(const head& h) { return h.client_id.starts_with('\0'); }
// Its group was declared, so its messages wait even without members.
inline bool is_declared(const head& h) { return h.epoch == 1; }

// -- messages --

// The session needs this message or page no longer, which it has never read.
change remove_unread(uint64_t queue, uint64_t number, uint32_t share = 0);

// `clock_ms`: what the wall clock shows when the broker's clock shows 0, because a message's expiry
// counts on the broker's clock.
void append_message(const mqtt::message& m, int64_t clock_ms, std::string& out);
// Null: damaged.
mqtt::message_ptr take_message(byte_reader& in, int64_t clock_ms);

}  // namespace dunlin::store
