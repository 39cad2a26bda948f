// Another node keeps a replica of each will, and publishes it if this node dies. After a partition
// or a pause it may have done so for a client that is still connected here.
//
// A part of peer_registry.
#pragma once

#include <cstdint>

#include "broker/modes/takeover/will_frames.hpp"
#include "broker/routing/actors.hpp"
#include "broker/routing/cluster/peer_interests.hpp"

namespace dunlin {

class peer_registry;
class registry;
struct registry_entry;

// What the registry has found out about the will of a session.
enum class will_finding : uint8_t {
  client_lost,  // the client is at no other node, so the will is published now
  published,    // another node has published it while this one was paused
  outdated,     // another node has published it during a partition, or an earlier will
  recheck,      // a partition has healed, and the other side may have published it
};
void report_will(registry& r, const registry_entry& e, will_finding f);

class will_replicas {
 public:
  will_replicas(peer_registry& owner, peer_interests& p);

  // -- from the client's session --
  void set(const std::string& client_id, const will_ptr& will);
  void clear(const std::string& client_id);
  void client_lost(const std::string& client_id, const core::will& will);

  void on(const will_published& p);
  // Finds another node for the replicas on this peer. `nobody`: for wills without a replica.
  void replace(uint32_t peer);
  // With an `heir`, this node shuts down before the will is due, and that node gets it.
  void recover(const publish_orphan& o, const peer_actor& heir = {});
  void removing(const registry_entry& e);

 private:
  peer_registry& owner_;
  registry& registry_;
  peer_interests& peers_;
};

}  // namespace dunlin
