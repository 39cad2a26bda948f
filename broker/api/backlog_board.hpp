// The longest backlogs as they were last measured, and which of them risk a loss. Thread-safe.
//
//   board.update(measured, now_ms);
//   board.show().backlogs(0).warning();   // "filling"
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "broker/operate/receiver_backlog.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

class backlog_board {
 public:
  static constexpr uint64_t every_ms = 2000;

  // Replaces the sessions and groups.
  void update(const std::vector<operate::receiver_backlog>& all, uint64_t now_ms);
  // Replaces the topics of the embedded queue.
  void update_queues(const std::vector<operate::receiver_backlog>& all);
  // Those with a warning first, and otherwise the longest.
  Backlogs show() const;

 private:
  struct past_room {
    uint64_t at_ms = 0;
    core::room_left room;
  };
  using receiver = std::pair<operate::receiver_backlog::kind, std::string>;

  mutable std::mutex mutex_;
  std::vector<Backlog> receivers_, queues_;
  std::map<receiver, std::deque<past_room>> rooms_;  // of the last minute
};

// The Prometheus text.
std::string backlog_metrics(const Backlogs& all);

}  // namespace dunlin::api
