// Finds the nodes whose roles, rules or groups differ from those of this node.
//
//   compare_configurations(provider, routes);  // provider->cluster fills in other_roles and so on
#pragma once

#include <memory>

#include "broker/api/http/route_table.hpp"
#include "broker/api/provider.hpp"

namespace dunlin::api {

// Call it before other threads use the provider. `routes` must stay as long as the node runs.
void compare_configurations(const std::shared_ptr<node_provider>& p, const router& routes);

}  // namespace dunlin::api
