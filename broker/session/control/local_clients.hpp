// The API's way to the sessions on this node.
#pragma once

#include <caf/fwd.hpp>

#include "broker/api/provider.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

class local_clients : public api::client_provider {
 public:
  local_clients(caf::actor_system& system, node_context& n, api::provider& p)
      : system_(system), node_(n), provider_(p) {}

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
  api::provider& provider_;

 private:
  api::task<bool> end_and_store(std::string id, std::optional<std::string> of_user,
                                api::failure unconfirmed);
};

}  // namespace dunlin
