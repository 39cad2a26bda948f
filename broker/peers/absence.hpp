// What this node does for another one whose stored sessions are away: from its silence or its death
// until it is back, or until store.away_s is over. The shards and registries go on sending what its
// clients wanted, and the backlog (disk_backlog.hpp) keeps it.
//
// If this node was out of touch meanwhile, those sessions may have left the other node without its
// knowing. Then that node passes their messages on (routing/peer_routes.hpp). So a new process of
// it gets the backlog only when it knows where all sessions are, and asks for it with a fence.
//
// A part of the peer. It does nothing unless both nodes store sessions.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "broker/peers/disk_backlog.hpp"
#include "broker/peers/link.hpp"
#include "broker/peers/local_parts.hpp"
#include "runtime/standstill.hpp"

namespace dunlin {

class absence final : private disk_backlog::effects {
 public:
  using answered = std::function<void(const proto::Answers&)>;
  absence(const local_parts& p, const peer_options& o, node_link& l, answered a);

  // Null: nothing is kept for the node beyond what the link keeps.
  disk_backlog* kept() const { return keeps_ ? backlog_.get() : nullptr; }

  // -- as in node_link::user --
  void met(bool again);
  void silence_changed();
  void forgotten();

  // The node was silent, so its messages may be meant for sessions that have moved since.
  bool is_just_back() const;
  bool has_missed_moves() const;  // it is just back, and sessions have left this node meanwhile
  // This node was out of touch, and may not have heard all nodes yet.
  bool catches_up() const;
  void asked();  // with a fence
  void has_sessions(bool any) { has_sessions_ = any; }
  void stand(const peer_standing& s);

  void lost(uint64_t messages, const char* why) override;

 private:
  int64_t wall_ms() const override;
  void transmit(proto::Frame& header, std::string body) override;
  void answer(const proto::Answers& a) override { answered_(a); }

  bool was_out_of_touch() const;  // this node, since the backlog began
  void lose_patience() { give_up("it was down for longer than store.away_s"); }
  void give_up(const char* why);

  const local_parts& parts_;
  const peer_options& options_;
  node_link& link_;
  const answered answered_;
  std::unique_ptr<disk_backlog> backlog_;  // null: this node has no disk
  bool keeps_ = false, has_sessions_ = false;
  bool counted_ = false;        // in node_context::nodes_away
  uint64_t away_since_ms_ = 0;  // when the backlog began; 0: before this process
  uint64_t back_ms_ = 0;        // when it was last heard again; 0: never
  standstill standstill_;
  uint64_t unlogged_ = 0, logged_ = 0;  // lost messages; the log tells when they have doubled
  net::member_timer<&absence::lose_patience> timer_{*this};
  net::member_timer<&absence::silence_changed> question_timer_{*this};  // while it has not asked
};

}  // namespace dunlin
