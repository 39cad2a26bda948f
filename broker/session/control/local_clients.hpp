// The API's way to the sessions on this node.
#pragma once

#include <caf/fwd.hpp>

#include "broker/api/provider.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

// Whether the node's disk has stored all changes so far; true if it has none. It may take any time.
api::task<bool> await_local_disk(node_context& n);

class local_clients : public api::client_provider {
 public:
  local_clients(caf::actor_system& system, node_context& n, api::timers& clock)
      : system_(system), node_(n), clock_(clock) {}

  api::task<operate::session_facts> find(std::string id) override;
  api::task<operate::client_page> list(operate::client_query what) override;
  api::task<ids_by_user> connected(std::vector<std::string> users, size_t most) override;
  api::task<std::vector<operate::subscription_facts>> subscriptions(std::string id) override;
  api::task<api::PendingMessages> queue_front(std::string id, size_t most) override;
  api::task<std::vector<operate::slow_subscriber>> slowest(operate::rank by, size_t most) override;
  api::task<> attach_trace(operate::trace_ptr trace) override;
  void disconnect(const std::string& id, std::string why, bool delays_will) override;
  api::task<> end_session(std::string id) override;
  api::task<bool> end_user_session(std::string id, std::string user) override;

 protected:
  caf::actor_system& system_;
  node_context& node_;
  api::timers& clock_;
};

}  // namespace dunlin
