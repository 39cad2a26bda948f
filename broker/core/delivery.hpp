// One message for one receiver, with what the receiver's subscription adds to it.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/stable_hash.hpp"
#include "broker/core/shared_text.hpp"
#include "broker/mqtt/message.hpp"

namespace dunlin::core {

// Identifies a shared subscription among those of one session, on every node. Never 0.
inline uint32_t share_of(std::string_view group, std::string_view filter) {
  const uint64_t h = stable_hash(group) * 31 + stable_hash(filter);
  return static_cast<uint32_t>(h ^ (h >> 32)) | 1;
}

// A message that the queue of a group has lent to a member has this `share`, which is even.
inline uint32_t loan_of(uint32_t share) { return share - 1; }
inline bool is_loan(uint32_t share) { return share != 0 && share % 2 == 0; }
inline uint32_t group_share(uint32_t share_or_loan) { return share_or_loan | 1; }

struct delivery {
  mqtt::message_ptr msg = {};
  // Encoded as in a packet (0x0B and a varint for each); empty: none.
  shared_text subscription_ids = {};
  uint8_t qos = 0;      // the lower of the message's and the subscription's
  bool retain = false;  // the flag that the receiver sees
  // Bits, because the copy for each receiver would grow by 8 bytes.
  bool kept_offline : 1 = false;  // shared, and every member is offline: this session keeps it
  bool exempt : 1 = false;  // exempt from the queue limits: it was paged, or another session had it
  bool stored : 1 = false;  // the node's store has it until it is `finished`
  bool observed : 1 = false;  // see outgoing::observe()
  bool is_copy : 1 = false;   // of a retained message, from a shard to a new subscription
  bool of_group : 1 = false;  // an inbox has cleared `share`
  uint32_t share = 0;         // the shared subscription that it matched (share_of); 0: none
};

// A stored delivery that the receiver needs no longer.
struct finished {
  mqtt::message_ptr msg;
  uint32_t share = 0;
};

}  // namespace dunlin::core
