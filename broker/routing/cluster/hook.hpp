// The one place where the cluster protocol of the memory and disk modes (broker/modes/takeover/)
// enters shards and peers. A single node and the postgresql mode have no such hook.
#pragma once

#include <cstdint>
#include <memory>

#include "broker/routing/cluster/peer_routes.hpp"

namespace dunlin {

class confirmations;
class node_link;
class peer_hook;
struct local_parts;
struct peer_options;

// What a peer (broker/peers/peer.hpp) lends to its hook.
struct peer_host {
  const local_parts& parts;
  const peer_options& options;
  node_link& link;
  confirmations& confirm;
  std::function<void(const proto::Answers&)> answered;  // acknowledges in the other node's place
};

class cluster_hook {
 public:
  virtual ~cluster_hook() = default;

  virtual std::unique_ptr<peer_routes> for_shard(net::reactor& home, outbox& o,
                                                 const peer_interests::place& p,
                                                 peer_interests::owner w) = 0;
  virtual std::unique_ptr<peer_hook> for_peer(const peer_host& host) = 0;
  // Periodically, on the first reactor. `partitioned`: a live node is unreachable from this one.
  virtual void membership_checked(bool partitioned, uint64_t now_ms) = 0;
};

}  // namespace dunlin
