// All that this node keeps asking the others for `dunlin cluster status`. As watch_nodes().
#pragma once

#include "broker/api/config_comparison.hpp"
#include "broker/api/handle_grants.hpp"

namespace dunlin::api {

inline void watch_other_nodes(provider& p, const router& routes) {
  compare_configurations(p, routes);
  watch_external_grants(p);
}

}  // namespace dunlin::api
