// What the node knows, as messages of proto/api.proto, for handlers that show several things.
// Each function stands in the handle_*.cpp of its routes.
#pragma once

#include <vector>

#include "broker/api/provider.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

Node describe_node(const provider& p);
Rules describe_rules(const std::vector<rules::rule_status>& all);
Cluster describe_cluster(const operate::cluster_facts& f, int64_t now_ms);

}  // namespace dunlin::api
