// Gives the HTTP API what people who run the node want to know: its listeners, its rules and
// its numbers.
//
//   provide_facts(*p, node);   // node/serve.cpp, before the API starts
#pragma once

#include "broker/api/provider.hpp"
#include "broker/node/backends/backend.hpp"
#include "broker/node/node.hpp"

namespace dunlin {

void provide_facts(api::provider& p, node& n);
void provide_rules(api::provider& p, backend& b);

}  // namespace dunlin
