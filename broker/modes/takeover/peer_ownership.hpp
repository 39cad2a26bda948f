// Session ownership in a cluster without an authority (store.sessions: memory or disk). The nodes
// ask each other, order CONNECTs by their clocks, and keep replicas of each other's wills.
//
//   peer_registry.hpp     the half in each registry
//   relocations.hpp       takeover, as the registry sees it (registry_side.hpp, steps.hpp)
//   move.hpp              takeover, as the session sees it (session_side.hpp)
//   lost_clients.hpp      whether the will of a lost client is due
//   will_replicas.hpp     which node has the replica of a will, and repairs after a partition
//   peer_protocol.hpp     the hook into shards (partition_routes.hpp) and peers
//   session_exchange.hpp  in each peer (will_frames.hpp, replica_table.hpp, peer_outage.hpp)
//   pause_detector.hpp    whether this process was paused
//
// This protocol is frozen: it gets no new timers, heuristics or frames. Only broker/node/ may
// include this folder.
#pragma once

#include "broker/session/ownership/session_ownership.hpp"

namespace dunlin {

class peer_ownership final : public session_ownership {
 public:
  std::unique_ptr<registry_ownership> for_registry(registry& r) override;
  void connecting(session& s, const attach_connection& a) override;
  void delay_will(session_base& s) override;
  void will_changed(session_base& s) override;
  void will_is_due(session_base& s, will_cause cause) override;
  uint64_t version_of_will(session_base& s, int64_t late_ms) override;
  void retained_publish(session_base& s, const mqtt::publish& p, uint64_t silent_ms) override;
};

}  // namespace dunlin
