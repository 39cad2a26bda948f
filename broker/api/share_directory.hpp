// Finds the shared subscriptions of the cluster. Each node knows what its own members have in
// memory, and the database knows the queues and all members.
//
//   find_shares(p, {.name = "workers", .with_members = true}, [](absl::StatusOr<Shares> all) {});
#pragma once

#include "broker/api/provider.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

struct share_query {
  std::string name = {}, filter = {};  // empty: any
  std::string after = {};              // a share_place()
  size_t most = 1000;
  bool with_members = false;
};
inline constexpr size_t short_share_page = 128;  // with which a scrape begins
inline constexpr int share_members_max = 1000;   // in a response, for each filter

// Pages are sorted by this text.
inline std::string share_place(const Share& s) { return s.name() + '/' + s.filter(); }

using shares_reply = std::function<void(absl::StatusOr<Shares>)>;

// As in provider.hpp, except that a callback may take any time.
class share_directory {
 public:
  // Both give a page, with `next` if there are more.
  std::function<void(const share_query&, const shares_reply&)> local;
  std::function<void(const share_query&, const shares_reply&)> stored;  // null: no database
  std::function<bool()> has_stored_queues;                              // null likewise

  // Lets a queue end with its last member, or now if it has none. Null: every queue does that.
  std::function<void(const Share&)> release_queue;
  std::function<void(std::string client_id, std::function<void(bool)>)> end_session;
  // Gives whether the node's disk has stored all changes so far. Null: it has no disk.
  std::function<void(std::function<void(bool)>)> when_stored;
};

enum class share_scope : uint8_t {
  node,     // for another node
  cluster,  // waits for every node
  scrape,   // leaves out the nodes that are slow, and asks nobody while no group is known here
};
// Calls `done` once, on any thread, within a bounded time.
void find_shares(const std::shared_ptr<const node_provider>& p, const share_query& q,
                 share_scope scope, const shares_reply& done);

// Keeps the first share_members_max members: the connected ones, then those that hold the most.
void rank_members(Share& s);

// The Prometheus text. It lacks the groups whose figures are not available within 2 s.
void share_metrics(const std::shared_ptr<const node_provider>& p,
                   const std::function<void(std::string)>& done);

}  // namespace dunlin::api
