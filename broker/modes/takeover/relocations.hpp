// Carries out, for a registry, what its half of a move decides (registry_side.hpp): a client has
// connected here, and its session is elsewhere, or the other way round. It has the CONNECTs that
// wait meanwhile.
//
// A part of peer_registry.
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <string>
#include <vector>

#include "broker/modes/takeover/pause_detector.hpp"
#include "broker/modes/takeover/registry_side.hpp"
#include "broker/routing/actors.hpp"
#include "broker/routing/cluster/peer_interests.hpp"

namespace dunlin {

class peer_registry;
class registry;

class relocations final : private moving::registry_side::effects {
 public:
  relocations(peer_registry& owner, peer_interests& p);

  // A client has connected. True: its session is sought on another node, and the CONNECT waits.
  bool seek(open_session& o);
  void on(transfer& t);
  // The session is here now, and its client can have it.
  void arrived(const std::string& client_id);
  // This node shuts down: it asks the others to take its sessions, some at a time.
  void on(const hand_over_sessions& h);
  // A node is silent or gone: nobody waits for it.
  void lost(uint32_t peer);
  // A node has joined, or is heard again.
  void found(uint32_t peer);
  void begun_anew(const std::string& client_id, uint32_t epoch) {
    side_.begun_anew(client_id, epoch);
  }
  // The session of this client has ended here.
  void ended(const std::string& client_id);
  // Another node has told its clients.
  void compare(const learn& l);
  // Tells another node the client's last CONNECT here. The earlier one of two sessions gives way.
  void claim(const std::string& client_id, uint32_t peer) { side_.compare(client_id, peer); }
  bool has_just_resumed() const { return pauses_.has_just_ended(); }
  void node_has_joined() { pauses_.start(); }
  bool leaves(const std::string& client_id) const { return side_.leaves(client_id); }

 private:
  // Few with a large queue: both nodes hold it in memory, and short ones should not wait for it.
  static constexpr size_t pushed_at_once = 1000, large_at_once = 4;
  // When a split ends, the other nodes are found within this time after the first one.
  static constexpr uint64_t finding_ms = 3000;
  // Others may still hear a node that has just fallen silent here, and then it is back this soon.
  static constexpr uint64_t doubt_ms = 1000;
  static constexpr uint64_t pause_ms = 500;

  std::optional<uint32_t> epoch(const std::string& client_id) const override;
  bool has_will(const std::string& client_id) const override;
  std::vector<moving::node> who_has(const std::string& client_id, bool with_silent) const override;
  std::vector<moving::node> reachable() const override;
  bool shuts_down() const override;
  bool expects_nodes() const override;

  void send(moving::node to, moving::step s) override;
  void ask_fence(moving::node of, const std::string& client_id, uint64_t number) override;
  void make_session(const std::string& client_id, moving::node from,
                    std::vector<moving::step> offer) override;
  void give_session(const std::string& client_id, moving::node other, moving::step s) override;
  void remove_session(const std::string& client_id, moving::node to, moving::step s) override;
  void admit(const std::string& client_id, moving::registry_side::outcome how) override;
  void connect_again(const std::string& client_id) override;

  transfer carry(moving::node other, moving::step s) const;
  open_session take_connect(const std::string& client_id);
  uint64_t now_ms() const;
  void watch();  // calls tick() soon, while a session moves
  void tick();
  void push_all();
  bool is_any_silent(uint32_t except = ~0u) const;

  peer_registry& owner_;
  registry& registry_;
  peer_interests& peers_;
  moving::registry_side side_;
  pause_detector pauses_;
  absl::flat_hash_map<std::string, open_session> waiting_;  // by client ID
  uint64_t lost_ms_ = 0, found_ms_ = 0, expects_until_ms_ = 0;
  absl::flat_hash_set<uint32_t> heard_early_;  // peers, since they fell silent
  bool pushes_patiently_ = false;
  net::member_timer<&relocations::tick> timer_{*this};
  net::member_timer<&relocations::push_all> push_timer_{*this};
};

}  // namespace dunlin
