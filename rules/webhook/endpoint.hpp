// A webhook connector: posts the batches of outbound and status rules to one URL, as JSON.
// docs/develop/webhooks.md describes the requests and what each response means.
//
// Used by the node. The rules of one connector share its thread and its connections.
//
//   const auto endpoint = std::make_shared<webhook_endpoint>(settings);
//   std::shared_ptr<message_queue> queue = webhook_queue(endpoint, "alarm", false);
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "net/http_client/client.hpp"
#include "rules/queue/message_queue.hpp"

namespace dunlin::rules {

struct webhook_settings {
  std::string name = {};  // of the connector
  std::string url = {};
  std::vector<std::string> signing_keys = {};  // decoded; each signs every request
  std::vector<http_client::header> headers = {};
  size_t batch_messages_max = 1;
  std::chrono::milliseconds timeout{0};
  http_client::options client = {};
};

class webhook_endpoint {
 public:
  explicit webhook_endpoint(webhook_settings settings);

  const webhook_settings& settings() const { return settings_; }
  // Thread-safe. `id` is the same for each attempt with the same messages.
  void post(const std::string& id, std::string body, std::function<void(queue_result)> done);

 private:
  using clock = std::chrono::steady_clock;
  queue_result judge(const http_client::response& r);

  const webhook_settings settings_;
  const std::string label_;  // for errors: the name and the host, since the URL may be secret
  std::atomic<clock::time_point> paused_until_{clock::time_point()};  // by Retry-After
  std::atomic<uint64_t> accepted_{0};                                 // requests
  http_client::client client_;  // last: its thread uses the members above
};

// The queue of one rule. `events`: it is a status rule.
std::shared_ptr<message_queue> webhook_queue(std::shared_ptr<webhook_endpoint> endpoint,
                                             std::string rule, bool events);

}  // namespace dunlin::rules
