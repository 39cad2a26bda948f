// The cluster hook of the memory and disk modes, and what its parts on all reactors know about
// network partitions.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "base/checked_cast.hpp"
#include "broker/routing/cluster/hook.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

struct peer_protocol final : cluster_hook {
  static peer_protocol& of(const routing_context& n) {
    return checked_cast<peer_protocol>(*n.hook);
  }

  std::unique_ptr<peer_routes> for_shard(net::reactor& home, outbox& o,
                                         const peer_interests::place& p,
                                         peer_interests::owner w) override;
  std::unique_ptr<peer_hook> for_peer(const peer_host& host) override;
  void membership_checked(bool partitioned, uint64_t now_ms) override;

  std::atomic<uint32_t> nodes_down{0};          // whose stored sessions will return
  std::atomic<uint32_t> nodes_unresponsive{0};  // those of them that may still be running
  // When sessions could last move between other nodes unnoticed: this node was partitioned from a
  // live one, or two were down.
  std::atomic<uint64_t> isolated_ms{0};
  std::atomic<uint64_t> session_left_ms{0};  // when a session last moved to another node
  std::atomic<uint64_t> late_ms{0};  // when messages last came from a node that has just returned
};

}  // namespace dunlin
