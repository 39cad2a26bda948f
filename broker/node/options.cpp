#include "broker/node/options.hpp"

#include <utility>

#include "base/version.hpp"
#include "broker/config/listener_options.hpp"
#include "broker/config/to_settings.hpp"

namespace dunlin {

std::vector<listener_config> to_listeners(const proto::Config& c) {
  std::vector<listener_config> all;
  for (const auto& l : c.listeners()) {
    auto profile = std::make_shared<listener_profile>(listener_profile{l.name()});
    if (l.has_inflight_max()) profile->inflight_max = static_cast<uint16_t>(l.inflight_max());
    profile->has_subscription_ids = l.subscription_identifiers();
    all.push_back({l.address(), std::move(profile), configuration::to_transport_options(l)});
  }
  return all;
}

node_config to_node_config(const proto::Config& c, api_server serve_api) {
  node_config n;
  n.serve_api = std::move(serve_api);
  n.initial = to_settings(c);
  n.reactors = c.node().reactors();
  n.listeners = to_listeners(c);
  n.version = std::string(version);
  n.name = c.node().name();
  n.drain_clients_per_s = c.node().drain_clients_per_s();
  // The last clients need some time to close, and their sessions to be released.
  const uint32_t drain_ms = c.node().drain_s() * 1000, closing_ms = std::min(drain_ms / 10, 5000u);
  n.drain_spread_ms = std::min(c.node().drain_spread_s() * 1000, drain_ms - closing_ms);
  if (c.has_cluster())
    n.cluster = cluster_config{c.cluster(), c.node().data_dir(),
                               configuration::to_transport_options(c.cluster()), c.store()};
  return n;
}

}  // namespace dunlin
