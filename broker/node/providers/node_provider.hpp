// The part of the API's provider that needs only the node's core. serve.cpp adds the life cycle,
// the rules, the catalog and the database.
#pragma once

#include <chrono>
#include <optional>

#include "broker/node/providers/cluster_access.hpp"
#include "broker/node/providers/local_topics.hpp"
#include "broker/session/control/local_clients.hpp"

namespace dunlin {

class node_provider : public api::provider {
 public:
  void after(std::chrono::milliseconds delay, std::function<void()> f) override;
  int64_t now_ms() const override;
  uint64_t monotonic_ms() const override;
  std::string new_message_id() override;
  const std::string& name() const override { return name_; }
  api::Node status() const override;
  session_count offline_sessions() const override;
  api::node_totals totals() const override;
  api::Topics topic_counters() const override;
  std::vector<metrics::listener_numbers> listeners() const override;
  std::vector<std::string> faults() const override;
  absl::StatusOr<operate::trace_ptr> start_trace(operate::trace_request r) override;

 protected:
  // It does not use the node before connect_core().
  node_provider(node& n, std::string name) : core_(n), name_(std::move(name)) {}
  void connect_core();  // once the node has started it

  std::vector<const metrics::counters*> reactor_counters_;

 private:
  node& core_;
  const std::string name_;
  const std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
  std::optional<local_clients> clients_;
  std::optional<local_topics> topics_;
  std::optional<cluster_access> cluster_;
};

}  // namespace dunlin
