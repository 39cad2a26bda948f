// Decides which messages and groups the embedded queue lets expire, and counts what goes unread.
#pragma once

#include "proto/config.pb.h"
#include "rules/queue/queue_topic.hpp"

namespace dunlin::rules {

class retention {
 public:
  using time_point = queue_group::time_point;

  explicit retention(const proto::EmbeddedQueue& limits) : limits_(limits) {}

  // Whether the group's unread messages outlast the retention. A configured one has no exception.
  bool keeps_unread(const queue_group& g) const {
    return g.established && !limits_.has_retention_s();
  }
  uint64_t first_kept(const queue_topic& t) const;  // whatever its age
  bool is_old(int64_t age_ms) const { return age_ms > int64_t{1000} * limits_.retention_s(); }
  bool is_idle(const queue_group& g, time_point now) const {
    return g.used < now - std::chrono::seconds(limits_.group_expiry_s());
  }
  // It is away, keeps nothing, and would get the same messages as a new group.
  bool forgets(const queue_topic& t, const queue_group& g) const {
    return g.away && !keeps_unread(g) && g.low <= t.first && g.acked.empty();
  }

  void count_unread(queue_topic& t, uint64_t before);  // of the messages that are about to go
  void log_unread(time_point now);                     // at most once an hour

 private:
  const proto::EmbeddedQueue& limits_;
  time_point log_after_;
  uint64_t unlogged_ = 0;
};

}  // namespace dunlin::rules
