// The API's way to the other nodes.
#pragma once

#include "broker/api/node_calls.hpp"
#include "broker/api/provider.hpp"
#include "broker/peers/other_nodes.hpp"

namespace dunlin {

class cluster_access final : public api::cluster_provider {
 public:
  cluster_access(other_nodes& others, api::timers& clock) : others_(others), clock_(clock) {}

  api::task<api::response> ask(std::string node, api::request r) override;
  api::task<bool> remove(std::string node) override;

 private:
  api::task<operate::cluster_facts> members() override;

  other_nodes& others_;
  api::timers& clock_;
};

}  // namespace dunlin
