// The API's way to the shards: messages, retained ones, shared subscriptions and long queues.
#pragma once

#include "broker/api/provider.hpp"
#include "broker/node/node.hpp"

namespace dunlin {

// Each shard looks at some topics in each turn, so a million of them hold up nobody. If the search
// takes long, the page has what was found by then, and the next page goes on from there.
api::task<api::RetainedMessages> list_retained(node_topology& n, api::retained_query what);
// Publishes an empty retained message to each of these topics, as MQTT clients delete them: on all
// nodes of a cluster, and subscribers are told. In the postgresql mode it waits for the commit.
api::task<> delete_retained(node_topology& n, std::vector<std::string> topics);
// Counts only the members on this node.
api::task<api::Shares> list_local_shares(node_context& n, api::share_query what);
// The longest queues of sessions and groups on the node's own disk.
api::task<std::vector<operate::receiver_backlog>> find_local_backlogs(node_context& n);

class local_topics final : public api::topic_provider {
 public:
  local_topics(node& n, api::timers& clock) : node_(n), clock_(clock) {}

  api::task<operate::published> publish(operate::publication message) override;
  api::task<api::RetainedMessages> retained(api::retained_query what) override;
  api::task<> delete_retained(std::vector<std::string> topics) override;
  api::task<api::Shares> shares(api::share_query what) override;
  void release_queue(const api::Share& share) override;
  api::task<bool> await_disk() override;
  api::task<std::vector<operate::receiver_backlog>> backlogs() override;

 private:
  node& node_;
  api::timers& clock_;
};

}  // namespace dunlin
