// Asks RocketMQ for the proxies of each topic, and again while the topic is in use.
//
// Used by rocketmq_queue, on the event loop's thread only.
//
//   routes.find("commands", [](const rocketmq_routes::servers& all) { ask_each(all); });
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <unordered_map>
#include <vector>

#include "rules/rocketmq/calls.hpp"

namespace dunlin::rules {

class rocketmq_routes {
 public:
  using servers = std::vector<rocketmq_server*>;  // never empty; the configured one is the first
  // The brokers behind a single proxy, if there are several. A poll that names none gets the next
  // one in turn, so a broker could be left without a poll.
  using brokers = std::vector<std::string>;
  using found = std::function<void(const servers&, const brokers&)>;

  explicit rocketmq_routes(rocketmq_client& client) : client_(client) {}

  // Runs f at once, or when the server has told the route for the first time. Without an answer the
  // configured proxy is the only one.
  void find(const std::string& topic, found f);
  // The brokers that have left the topic's route while they were readable, and when.
  const std::map<std::string, int64_t>& lost(const std::string& topic) {
    return routes_[topic].lost;
  }
  // As queue_result::queues_in_turn.
  uint32_t queues_in_turn(const std::string& topic) { return routes_[topic].queues_in_turn; }

 private:
  using clock = std::chrono::steady_clock;
  struct route {
    servers all;
    brokers behind, readable;
    uint32_t queues_in_turn = 0;
    std::map<std::string, int64_t> lost;
    clock::time_point ask_at;
    std::vector<found> waiting;
  };

  void ask(const std::string& topic, route& r);

  rocketmq_client& client_;
  std::unordered_map<std::string, route> routes_;
};

}  // namespace dunlin::rules
