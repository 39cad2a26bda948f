// Finds the shared subscriptions of the cluster. Each node knows what its own members have in
// memory, and the database knows the queues and all members.
//
//   const Shares all = co_await find_shares(p, {.name = "workers"}, share_scope::cluster);
#pragma once

#include "broker/api/provider.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

inline constexpr size_t short_share_page = 128;  // with which a scrape begins
inline constexpr int share_members_max = 1000;   // in a response, for each filter

// Pages are sorted by this text.
inline std::string share_place(const Share& s) { return s.name() + '/' + s.filter(); }

enum class share_scope : uint8_t {
  node,     // for another node
  cluster,  // waits for every node
  scrape,   // leaves out the nodes that are slow, and asks nobody while no group is known here
};
task<Shares> find_shares(provider& p, share_query q, share_scope scope);

// Keeps the first share_members_max members: the connected ones, then those that hold the most.
void rank_members(Share& s);

// The Prometheus text. It lacks the groups whose figures are not available within 2 s.
task<std::string> share_metrics(provider& p);

}  // namespace dunlin::api
