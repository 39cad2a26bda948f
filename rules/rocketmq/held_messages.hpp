// The messages that inbound rules have received and not yet settled, and when their invisible time
// must be renewed. Pure.
//
// Used by rocketmq_queue. RocketMQ replaces the receipt with each renewal, while a rule keeps the
// first one. So this table also translates receipts, and delays a settlement during a renewal.
//
//   held.add(request, message, now);
//   for (const auto& r : held.take_due(now)) held.renewed(r, change_invisible_time(r), now);
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "rules/queue/message_queue.hpp"

namespace dunlin::rules {

// Of one topic and consumer group. A parameter `receipt` is always the first one of a delivery.
class held_messages {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  struct renewal {
    std::string receipt, message_id;
    std::chrono::milliseconds invisible;
  };

  // Does nothing unless the request has `renews`.
  void add(const receive_request& from, const queue_message& m, time_point now);
  // Each result needs a call of renewed(). Also forgets the deliveries that have expired.
  std::vector<renewal> take_due(time_point now);
  void renewed(const renewal& r, const queue_result& result, time_point now);

  // Stops renewing the message. If a renewal is in progress, returns false: use after_renewal().
  bool stop_renewing(const std::string& receipt);
  void after_renewal(const std::string& receipt, std::function<void()> f);
  // The receipt that RocketMQ accepts now.
  std::string current(const std::string& receipt) const;
  void forget(const std::string& receipt);

 private:
  struct delivery {
    std::string message_id;
    std::weak_ptr<const std::function<bool()>> renews;
    std::chrono::milliseconds invisible;
    time_point due, expires;
    std::string latest_receipt = {};  // empty: it was never renewed
    bool is_renewing = false;
    std::vector<std::function<void()>> waiting = {};
  };

  std::unordered_map<std::string, delivery> by_receipt_;
};

}  // namespace dunlin::rules
