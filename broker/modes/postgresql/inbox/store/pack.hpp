// How messages, wills and their like are encoded in the database. Numbers are little-endian.
//
// A chunk is a sequence of deliveries. A delivery is one byte of flags, of which the lowest two are
// its QoS (the SQL reads them), then its subscription identifiers if it has any, then its message.
// sql/functions/purge.sql also finds the topics.
//
// `offset_ms` is the Unix time when the reactors' clock shows 0: expiry is stored as Unix time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.hpp"
#include "broker/core/publisher.hpp"
#include "broker/core/session_state.hpp"

namespace dunlin::inbox {

void pack_delivery(const core::delivery& d, int64_t offset_ms, std::string& out);
// Its two parts.
void pack_delivery_head(const core::delivery& d, std::string& out);
void pack_message(const mqtt::message& m, int64_t offset_ms, std::string& out);
// The message is null if the bytes are damaged. `exempt` marks a retained message that is sent for
// a new subscription.
core::delivery unpack_delivery(byte_reader& in, int64_t offset_ms);
int64_t expiry_of(const mqtt::message& m, int64_t offset_ms);

// Appends the identifier as it stands in a PUBLISH; nothing for 0.
void add_subscription_id(core::delivery& d, uint32_t id);

// What a member's subscription does to the messages that it takes from a group.
// sql/functions/groups.sql writes this too.
std::string pack_member(const core::subscription& s, uint32_t share);
void apply_member(std::string_view member, core::delivery& d);

// A chunk that was just committed, for the node that owned its session under this claim. Several
// follow each other in proto::Frame::appended, after the ID of the mail that announces them or 0.
//
// With `queue` 0, it asks the node to take `count` messages from the group whose key is in
// `messages`. Such entries have a frame of their own, without mail (broker/peers/peer.cpp).
struct appended_chunk {
  int64_t queue = 0, claim = 0;
  uint64_t last = 0;
  uint32_t count = 0;  // 0: the owner has to fetch it
  std::string_view messages = {};
};
void pack_appended(const appended_chunk& c, std::string& out);
appended_chunk unpack_appended(byte_reader& in);

// A retained or delayed message, with its publisher. Unpacking returns null for damaged bytes.
std::string pack_published(const mqtt::message_ptr& msg, const core::publisher& from,
                           int64_t offset_ms);
mqtt::message_ptr unpack_published(std::string_view bytes, int64_t offset_ms,
                                   core::publisher& from);

std::string pack_will(const core::will& w);
std::unique_ptr<core::will> unpack_will(std::string_view bytes);  // null: damaged

// What a status event needs to know of a connection.
struct presence {
  std::string channel_id = {}, address = {};
  int64_t claim = 0;
};
std::string pack_presence(const presence& p);
// `bytes` has the claim in 8 bytes, big-endian, then the presence.
std::optional<presence> unpack_lost_presence(std::string_view bytes);

// About what a delivery of this message adds to its queue.
inline uint64_t packed_size(const mqtt::message& m) {
  constexpr uint64_t head_bytes = 6;
  return head_bytes + m.bytes().size();
}

}  // namespace dunlin::inbox
