#include "broker/modes/takeover/peer_protocol.hpp"

#include "broker/modes/takeover/partition_routes.hpp"
#include "broker/modes/takeover/session_exchange.hpp"

namespace dunlin {

std::unique_ptr<peer_routes> peer_protocol::for_shard(net::reactor& home, outbox& o,
                                                      const peer_interests::place& p,
                                                      peer_interests::owner w) {
  return std::make_unique<partition_routes>(home, o, p, std::move(w));
}

std::unique_ptr<peer_hook> peer_protocol::for_peer(const peer_host& host) {
  return std::make_unique<session_exchange>(host);
}

void peer_protocol::membership_checked(bool partitioned, uint64_t now_ms) {
  if (partitioned || nodes_down >= 2) isolated_ms = now_ms;
}

}  // namespace dunlin
