// Bridges the outage of a node with stored sessions, until it returns or store.away_s has passed.
// Shards and registries keep routing to it, and its backlog (peers/disk_backlog.hpp) stores that.
//
// If this node was partitioned or paused meanwhile, those sessions may have moved unnoticed. The
// other node then forwards their messages (partition_routes.hpp). A new process therefore gets the
// backlog only once it knows where all sessions are, which it signals with a barrier.
//
// It does nothing unless both nodes store sessions.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "broker/modes/takeover/pause_detector.hpp"
#include "broker/modes/takeover/peer_protocol.hpp"
#include "broker/peers/disk_backlog.hpp"
#include "broker/peers/link.hpp"
#include "broker/peers/local_parts.hpp"

namespace dunlin {

class peer_outage final : private disk_backlog::effects {
 public:
  using answered = std::function<void(const proto::Answers&)>;
  peer_outage(const local_parts& p, const peer_options& o, node_link& l, answered a);

  // Null: nothing is kept for the node beyond what the link keeps.
  disk_backlog* backlog() const { return keeps_ ? backlog_.get() : nullptr; }

  // -- as in node_link::user --
  void met(bool again);
  void silence_changed();
  void forgotten();

  // The node was unresponsive, so its messages may be meant for sessions that have moved since.
  bool is_just_back() const;
  bool has_missed_moves() const;  // it is just back, and sessions have left this node meanwhile
  // This node was isolated, and may not have reached all nodes yet.
  bool catches_up() const;
  void barrier_requested();
  void has_sessions(bool any) { has_sessions_ = any; }
  void stand(const peer_standing& s);

  void lost(uint64_t messages, const char* why) override;

 private:
  int64_t wall_ms() const override;
  void transmit(proto::Frame& header, std::string body) override;
  void answer(const proto::Answers& a) override { answered_(a); }

  bool was_isolated() const;  // this node, since the backlog began
  void time_out() { evict("it was down for longer than store.away_s"); }
  void evict(const char* why);

  const local_parts& parts_;
  peer_protocol& protocol_;
  const peer_options& options_;
  node_link& link_;
  const answered answered_;
  std::unique_ptr<disk_backlog> backlog_;  // null: this node has no disk
  bool keeps_ = false, has_sessions_ = false;
  bool counted_ = false;        // in peer_protocol::nodes_down
  uint64_t down_since_ms_ = 0;  // when the backlog began; 0: before this process
  uint64_t back_ms_ = 0;        // when it last returned; 0: never
  pause_detector pauses_;
  uint64_t unlogged_ = 0, logged_ = 0;  // lost messages; the log tells when they have doubled
  net::member_timer<&peer_outage::time_out> timer_{*this};
  net::member_timer<&peer_outage::silence_changed> barrier_timer_{*this};  // awaits its barrier
};

}  // namespace dunlin
