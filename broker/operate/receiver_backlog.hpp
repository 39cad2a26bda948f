// What waits for one receiver, for operators: GET /api/v1/backlogs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "broker/core/amount.hpp"
#include "broker/core/queue_room.hpp"

namespace dunlin::operate {

struct receiver_backlog {
  static constexpr size_t listed_max = 10;
  // A shorter queue is listed only if it belongs to a declared group.
  static constexpr core::amount length_min{500, 1 << 20};

  enum class kind : uint8_t { session, group, queue };  // queue: a topic of the embedded queue
  kind of = kind::session;
  std::string name = {};  // the client ID, "$share/name/filter", or the topic
  bool is_connected = false;
  bool blocks = false;        // when it is full, instead of dropping
  bool drops_oldest = false;  // as configured, so its being full is no problem
  core::amount length = {};
  std::optional<core::room_left> room = {};
  std::optional<uint64_t> oldest_age_s = {};
  // Of an offline session, or of the embedded queue's oldest unread message.
  std::optional<uint64_t> expires_in_s = {};
  uint64_t lifetime_s = 0;  // the whole of that time
  uint64_t dropped = 0;
};

}  // namespace dunlin::operate
