// Finds the nodes whose roles, rules or groups differ from those of this node.
//
//   compare_configurations(provider, routes);  // cluster->facts() then has other_roles and so on
#pragma once

#include "broker/api/http/route_table.hpp"
#include "broker/api/provider.hpp"

namespace dunlin::api {

// Call it before other threads use the provider. `routes` must stay as long as the node runs.
void compare_configurations(provider& p, const router& routes);

}  // namespace dunlin::api
