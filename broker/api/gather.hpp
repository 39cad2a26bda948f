// Passes a request on to the other nodes of the cluster, and collects their responses.
//
//   const gathered<Rules> others = co_await gather<Rules>(p, r);
//   for (const auto& [node, rules] : others.responses) ...
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "broker/api/http/proto_json.hpp"
#include "broker/api/provider.hpp"

namespace dunlin::api {

template <class Response>
struct gathered {
  std::vector<std::pair<std::string, Response>> responses;  // with the node's name
  std::vector<std::string> not_heard;  // the nodes that gave no valid response with status 200
  std::vector<std::string> dead;       // the nodes that have failed, and were not asked

  std::vector<std::string> missing() const {
    std::vector<std::string> all = not_heard;
    all.insert(all.end(), dead.begin(), dead.end());
    return all;
  }
};

// Nothing unless the node gives a valid response with status 200.
template <class Response>
task<std::optional<Response>> ask_for(provider& p, std::string node, request r) {
  const response answer = co_await p.cluster->ask(std::move(node), std::move(r));
  Response parsed;
  if (answer.status != 200 || from_answer(answer.body, parsed)) co_return std::nullopt;
  co_return parsed;
}

// Ends when every live node has responded or timed out. There are no responses when the node is
// alone, or when another node has passed the request on. A route frees the body that it has parsed,
// so the caller sets that again if the others need it.
template <class Response>
task<gathered<Response>> gather(provider& p, request r) {
  gathered<Response> all;
  if (!p.cluster || r.from_node) co_return all;
  const operate::cluster_facts cluster = co_await p.cluster->facts();
  std::vector<std::string> live;
  for (const operate::member_facts& m : cluster.others)
    if (m.standing == "alive" || m.standing == "suspected")
      live.push_back(m.name);
    else if (m.standing != "left")
      all.dead.push_back(clean(m.name));
  auto answers = co_await when_all(
      live, [&](const std::string& node) { return ask_for<Response>(p, node, r); });
  for (size_t i = 0; i < live.size(); ++i)
    if (answers[i])
      all.responses.emplace_back(clean(live[i]), *std::move(answers[i]));
    else
      all.not_heard.push_back(clean(live[i]));
  co_return all;
}

}  // namespace dunlin::api
