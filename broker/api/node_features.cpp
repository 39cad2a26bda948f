#include "broker/api/node_features.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/api/gather.hpp"
#include "broker/api/node_watch.hpp"

namespace dunlin::api {

// What the processes of other nodes have responded.
struct known_features {
  struct process {
    std::string node;
    int64_t started_ms = 0;
    Index index;  // only its features
  };
  std::vector<process> processes;
};

namespace {

request index_request() { return {.method = "GET", .path = "/api/v1"}; }

// Null: it has them all.
const node_feature* first_missing_feature(const Index& node, const feature_list& needed) {
  for (const node_feature& f : needed)
    if (std::ranges::count(node.features(), f.name) == 0) return &f;
  return nullptr;
}

bool all_known_to_have(const feature_list& needed, const operate::cluster_facts& cluster,
                       const known_features& known) {
  return std::ranges::all_of(cluster.others, [&](const operate::member_facts& m) {
    if (m.standing == "dead" || m.standing == "left") return true;
    if (m.lacks_grants) return false;  // a reload has turned that feature off since it was asked
    return std::ranges::any_of(known.processes, [&](const known_features::process& p) {
      return p.node == m.name && p.started_ms == m.started_ms &&
             !first_missing_feature(p.index, needed);
    });
  });
}

std::shared_ptr<const known_features> features_of_processes(const operate::cluster_facts& cluster,
                                                            const gathered<Index>& others) {
  auto known = std::make_shared<known_features>();
  for (const auto& [node, index] : others.responses) {
    const auto member = std::ranges::find(cluster.others, node, &operate::member_facts::name);
    if (member == cluster.others.end()) continue;
    known->processes.push_back({node, member->started_ms, Index()});
    *known->processes.back().index.mutable_features() = index.features();
  }
  return known;
}

std::optional<failure> refusal_for_features(const feature_list& needed,
                                            const gathered<Index>& others) {
  for (const auto& [node, index] : others.responses)
    if (const node_feature* missing = first_missing_feature(index, needed))
      return error_response(
          409, "node " + node + ' ' + missing->cause + ", and would not " + missing->ability,
          missing->hint);
  if (others.not_heard.empty()) return std::nullopt;
  return try_again("node " + others.not_heard.front() + " did not respond, and might not " +
                   needed.front().ability);
}

// False if the node does not respond.
task<bool> node_lacks_feature(provider& p, std::string node, feature_list needed) {
  const std::optional<Index> index = co_await ask_for<Index>(p, std::move(node), index_request());
  co_return index&& first_missing_feature(*index, needed) != nullptr;
}

}  // namespace

task<> require_of_all_nodes(provider& p, feature_list needed) {
  if (needed.empty() || !p.cluster) co_return;
  const operate::cluster_facts cluster = co_await p.cluster->facts();
  if (const auto known = p.cluster->features.load();
      known && all_known_to_have(needed, cluster, *known))
    co_return;
  const gathered<Index> others = co_await gather<Index>(p, index_request());
  p.cluster->features.store(features_of_processes(cluster, others));
  if (const auto refusal = refusal_for_features(needed, others)) co_await fail(*refusal);
}

void watch_features(provider& p, const std::function<feature_list()>& in_use,
                    bool operate::member_facts::* mark) {
  const auto applies = [in_use] { return !in_use().empty(); };
  const auto ask = [&p, in_use](const std::string& node) {
    return node_lacks_feature(p, node, in_use());
  };
  watch_nodes(p, {applies, ask, mark});
}

}  // namespace dunlin::api
