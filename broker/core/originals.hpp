// The QoS 1 messages of a client that have had no PUBACK, by packet identifier, and the
// retransmissions that wait for their outcomes. A part of `incoming`, which has the logic.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/stable_hash.hpp"
#include "broker/mqtt/reason.hpp"

namespace dunlin::core {

// The low 16 bits are the packet identifier.
inline uint64_t fingerprint_of(uint16_t id, std::string_view topic, std::string_view payload) {
  return (3 * stable_hash(topic) + stable_hash(payload)) << 16 | id;
}

// Slots are numbered from the one that was first when this was made.
struct originals {
  struct open_message {
    uint64_t fingerprint = 0, slot = 0;
  };
  struct accepted_message {
    uint64_t fingerprint = 0, slot = 0;
    mqtt::reason code = mqtt::reason::success;
  };

  uint64_t first_slot = 0;
  uint64_t indexed_end = 0;  // the slots before it are in `open`
  // This slot has routed a retained message again, which may have replaced those before it.
  uint64_t retained_from = 0;
  absl::flat_hash_map<uint16_t, open_message> open = {};
  // Their connection had ended before their PUBACK was due.
  absl::flat_hash_map<uint16_t, accepted_message> accepted = {};
  absl::flat_hash_map<uint64_t, uint64_t> next_repeat = {};  // slot numbers
};

}  // namespace dunlin::core
