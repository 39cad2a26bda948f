// The figures of the rules over all nodes of a cluster, for GET /api/v1/rules?cluster=true. Pure.
//
//   for (const Rules& there : answers) add_rules_of_node(there, all, false);
#pragma once

#include "proto/api.pb.h"

namespace dunlin::api {

// Adds up the counters. A rule gets the worst state that it has on any node, and the latest error.
// With `shared_dead_letters` (PostgreSQL) all nodes report the same list, which is counted once.
void add_rules_of_node(const Rules& node, Rules& to, bool shared_dead_letters);

}  // namespace dunlin::api
