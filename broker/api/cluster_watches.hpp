// All that this node keeps asking the others for `dunlin cluster status`. As watch_nodes().
#pragma once

#include <memory>

#include "broker/api/config_comparison.hpp"
#include "broker/api/handle_grants.hpp"

namespace dunlin::api {

inline void watch_other_nodes(const std::shared_ptr<node_provider>& p, const router& routes,
                              const catalog_ptr& c) {
  compare_configurations(p, routes);
  watch_external_grants(p, c);
}

}  // namespace dunlin::api
