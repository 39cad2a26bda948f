// What the node knows, mostly as messages of proto/api.proto, for handlers that show several
// things. Each function stands in the handle_*.cpp of its routes.
#pragma once

#include <vector>

#include "broker/api/provider.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

Node describe_node(const provider& p);
Rules describe_rules(const std::vector<rules::rule_status>& all);
Cluster describe_cluster(const operate::cluster_facts& f, int64_t now_ms);
// The topics of p.queue, which must exist. It does not end while the disk hangs.
task<std::vector<rules::topic_status>> describe_queues(provider& p);

}  // namespace dunlin::api
