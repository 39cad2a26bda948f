// Publishes the node's statistics under $SYS/broker/ every limits.sys_interval_s.
#pragma once

#include <chrono>
#include <string>

#include "broker/routing/node_context.hpp"

namespace dunlin {

class sys_topics {
 public:
  sys_topics(const routing_context& n, metrics::counters& database_counts, std::string version)
      : node_(n), database_counts_(database_counts), version_(std::move(version)) {}

  void start();
  void interval_changed();
  void stop() { timer_.cancel(); }  // after the reactors have stopped

 private:
  void publish();
  void publish_one(const std::string& name, const std::string& value);

  const routing_context& node_;
  metrics::counters& database_counts_;
  const std::string version_;
  std::chrono::steady_clock::time_point started_at_;
  net::member_timer<&sys_topics::publish> timer_{*this};
};

}  // namespace dunlin
