// What the node knows, mostly as messages of proto/api.proto, for handlers that show several
// things. Each function stands in the handle_*.cpp of its routes.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "broker/api/provider.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

Node describe_node(const provider& p);
Rules describe_rules(const std::vector<rules::rule_status>& all);
// With the figures of all nodes. Nothing: no node knows the rule.
task<std::optional<Rule>> describe_rule_of_cluster(provider& p, std::string id);
Cluster describe_cluster(const operate::cluster_facts& f, int64_t now_ms);
// The topics of p.queue, which must exist. It does not end while the disk hangs.
task<std::vector<rules::topic_status>> describe_queues(provider& p);

}  // namespace dunlin::api
