// The figures of the rules over all nodes of a cluster, for GET /api/v1/rules?cluster=true. Pure.
//
//   for (const Rules& there : answers) add_rules_of_node(there, all);
#pragma once

#include "proto/api.pb.h"

namespace dunlin::api {

// Adds up the counters. A rule gets the worst state that it has on any node, and the latest error.
void add_rules_of_node(const Rules& node, Rules& to);

}  // namespace dunlin::api
