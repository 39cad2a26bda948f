// Adds up the clients and message rates of all nodes, for GET /api/v1/node?cluster=true.
#pragma once

#include <memory>

#include "broker/api/http/route_table.hpp"
#include "broker/api/provider.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

// Responds with `self`, and in a cluster with the totals in its field `cluster`.
void respond_with_totals(const std::shared_ptr<const node_provider>& p, Node self,
                         const respond& done);

}  // namespace dunlin::api
