// Keeps an item out of the catalog while a live node would not act on it, and marks such a node
// if it joins later. Each node lists what it can do in `Index.features`.
//
//   constexpr node_feature colors{"colors", "show a user's color", "upgrade it", "is too old"};
//   co_await require_of_all_nodes(p, {colors});
//   watch_features(p, [] { return feature_list{colors}; }, &operate::member_facts::lacks_colors);
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "broker/api/provider.hpp"

namespace dunlin::api {

struct node_feature {
  const char* name;     // in Index.features
  const char* ability;  // completes "the node would not ..."
  const char* hint;     // what to do
  const char* cause;    // why a node may lack it
};
using feature_list = std::vector<node_feature>;

// Fails if a live node lacks a feature (409) or does not respond (503). While the same processes
// are live, they are asked only once.
task<> require_of_all_nodes(provider& p, feature_list needed);

// Sets `mark` for each node that lacks a feature of `in_use`, which must not block. As
// watch_nodes().
void watch_features(provider& p, const std::function<feature_list()>& in_use,
                    bool operate::member_facts::* mark);

}  // namespace dunlin::api
