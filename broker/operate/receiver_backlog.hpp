// What waits for one receiver, for operators: GET /api/v1/backlogs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/core/amount.hpp"
#include "broker/core/queue_room.hpp"

namespace dunlin::operate {

struct receiver_backlog {
  static constexpr size_t listed_max = 10;
  // A shorter queue is listed only if it belongs to a declared group, or is at risk.
  static constexpr core::amount length_min{500, 1 << 20};

  enum class kind : uint8_t { session, group, queue };  // queue: a topic of the embedded queue
  kind of = kind::session;
  std::string name = {};  // the client ID, "$share/name/filter", or the topic
  bool is_connected = false;
  bool blocks = false;        // when it is full, instead of dropping
  bool drops_oldest = false;  // as configured, so its being full is no problem
  bool is_member = false;     // a session with a shared subscription
  core::amount length = {};
  std::optional<core::room_left> room = {};
  std::optional<uint64_t> oldest_age_s = {};
  // Of an offline session, of a group's last member, or of the embedded queue's oldest message.
  std::optional<uint64_t> expires_in_s = {};
  uint64_t lifetime_s = 0;  // the whole of that time
  uint64_t dropped = 0;
  std::optional<uint64_t> message_expires_in_s = {};  // the next one, by its own expiry
  std::string expired_group = {};                     // of the embedded queue

  // Many short messages count as much as a few long ones. census.sql has the same rules.
  uint64_t weight() const { return length.bytes + 2048 * length.messages; }
  // A connected receiver that slows its publishers stays near half of its cap.
  bool is_half_full() const {
    return room && !drops_oldest &&
           room->messages(length) <= (is_connected ? length.messages / 3 : length.messages);
  }
  bool is_expiring() const {
    return (expires_in_s && *expires_in_s <= lifetime_s / 2) ||
           (message_expires_in_s && oldest_age_s && *message_expires_in_s <= *oldest_age_s);
  }
  bool is_at_risk() const { return is_half_full() || is_expiring(); }
};

struct queues_at_risk {
  uint64_t queues = 0, messages = 0;

  void add(const queues_at_risk& more) {
    queues += more.queues;
    messages += more.messages;
  }
};

// The longest backlogs, the longest of those at risk, and the sum of the others at risk.
struct backlog_survey {
  std::vector<receiver_backlog> listed = {};
  queues_at_risk others = {};
};

}  // namespace dunlin::operate
