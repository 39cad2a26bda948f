// Passes a request on to the other nodes of the cluster, and collects what they answer.
//
// Used by routes that are about the clients of all nodes.
//   ask_others(p, request, [done](const others_answers& all) { ... });
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/api/provider.hpp"

namespace dunlin::api {

struct others_answers {
  std::vector<response> answers;       // of status 200, in any order
  std::vector<std::string> heard;      // the node of each
  std::vector<std::string> not_heard;  // the nodes that gave no such answer
  std::vector<std::string> dead;       // the nodes that have failed, and were not asked

  std::vector<std::string> missing() const {
    std::vector<std::string> all = not_heard;
    all.insert(all.end(), dead.begin(), dead.end());
    return all;
  }
};
// Calls `then` once, when every node that is alive has answered or its time is over. There are no
// answers when the node is alone, or when another node has passed the request on. `done` gets an
// error when the node does not know the others in time.
void ask_others(const std::shared_ptr<const cluster_provider>& p, const request& r,
                const respond& done, const std::function<void(others_answers)>& then);

}  // namespace dunlin::api
