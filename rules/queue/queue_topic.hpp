// What the embedded queue has in memory of a topic and of its consumer groups.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "rules/queue/message_queue.hpp"

namespace dunlin::rules {

struct queue_group {
  using time_point = std::chrono::steady_clock::time_point;
  struct delivery {
    time_point visible;
    uint32_t attempt = 0;  // names the delivery in its receipt
    uint32_t counted = 0;  // the attempts that count toward attempts_max
    // Of the call that took it. While that says so, the message stays invisible.
    decltype(receive_request::renews) renews = {};
  };

  uint64_t low = 0;                                   // the first message that is not acknowledged
  uint64_t cursor = 0;                                // the first message that was never delivered
  std::map<uint64_t, delivery> out;                   // not acknowledged
  std::set<std::pair<time_point, uint64_t>> by_time;  // of `out`
  std::set<uint64_t> acked;                           // above low
  // It has acknowledged a message. From then on it is on the disk, and it keeps messages.
  bool established = false;
  // It was not used for group_expiry_s. Nobody sees it, but when it comes back it goes on where
  // it was.
  bool away = false;
  time_point used;       // when it last asked for messages
  uint64_t damaged = 0;  // as in group_status

  bool holds_back() const { return established && !away; }  // a full topic
};

struct queue_topic {
  uint64_t first = 0, next = 0;
  uint64_t bytes = 0, bytes_total = 0;  // kept; ever appended
  uint64_t expired = 0;                 // as in topic_status
  std::map<std::string, queue_group, std::less<>> groups;
  // A deleted topic keeps its numbering, or an old receipt could acknowledge a new message.
  bool deleted = false;

  bool exists() const { return !deleted || first < next || !groups.empty(); }
};

}  // namespace dunlin::rules
