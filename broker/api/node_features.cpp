#include "broker/api/node_features.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/api/gather.hpp"
#include "broker/api/handle_catalog.hpp"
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

std::optional<response> refusal_for_features(const feature_list& needed,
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

}  // namespace

void when_all_nodes_have(feature_list needed, const std::shared_ptr<const cluster_provider>& p,
                         const respond& done, std::function<void()> store) {
  if (needed.empty() || !p->cluster) return store();
  p->cluster([needed = std::move(needed), p, done,
              store = std::move(store)](const std::optional<operate::cluster_facts>& cluster) {
    if (!cluster) return done(node_timeout());
    if (const auto known = p->features->load();
        known && all_known_to_have(needed, *cluster, *known))
      return store();
    const auto decide = [needed, p, done, store, asked = *cluster](const gathered<Index>& others) {
      p->features->store(features_of_processes(asked, others));
      if (const auto refusal = refusal_for_features(needed, others)) return done(*refusal);
      store();
    };
    gather<Index>(p, index_request(), done, decide);
  });
}

void watch_features(const std::shared_ptr<node_provider>& p, std::function<feature_list()> in_use,
                    bool operate::member_facts::*mark) {
  const node_provider& node = *p;  // owns the watch
  const auto applies = [in_use] { return !in_use().empty(); };
  const auto ask = [&node, in_use = std::move(in_use)](const std::string& name,
                                                       const node_question::answer& done) {
    node.ask_node(name, index_request(), [done, needed = in_use()](const response& r) {
      Index index;
      done(r.status == 200 && !from_answer(r.body, index) &&
           first_missing_feature(index, needed) != nullptr);
    });
  };
  watch_nodes(p, {applies, ask, mark});
}

}  // namespace dunlin::api
