// What the embedded queue reports about its topics. GET /api/v1/queues and /metrics show it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace dunlin::rules {

struct group_status {
  std::string name;
  uint64_t lag = 0;        // messages that it has not acknowledged
  uint64_t delivered = 0;  // of these: a consumer has them
  // Messages that it missed since the start, because their part of the disk was damaged.
  uint64_t damaged = 0;
  double idle_s = 0;  // since it last asked for messages
};

struct topic_status {
  std::string name;
  uint64_t messages = 0, bytes = 0;  // that the queue keeps
  // Messages that were older than retention_s before every group had acknowledged them, since the
  // start.
  uint64_t expired = 0;
  // Of the group that has acknowledged the fewest, or of all messages if no group reads the topic.
  uint64_t unread = 0, unread_age_s = 0;
  uint64_t retention_s = 0;  // 0: a group keeps the unread messages
  std::vector<group_status> groups;
};

}  // namespace dunlin::rules
