// Asks the other nodes a yes-or-no question now and then, and adds their answers to the facts of
// the cluster. `dunlin cluster status` therefore never waits for a node that does not respond.
//
//   watch_nodes(provider, {has_roles, ask, &operate::member_facts::other_roles});
#pragma once

#include <functional>
#include <string>

#include "broker/api/provider.hpp"

namespace dunlin::api {

struct node_question {
  std::function<bool()> applies;  // while false, no node is asked or marked
  std::function<task<bool>(const std::string& node)> ask;
  bool operate::member_facts::* mark;
};

// Call it before other threads use the provider.
void watch_nodes(provider& p, node_question q);

}  // namespace dunlin::api
