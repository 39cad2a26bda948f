// The part of the cluster hook (routing/cluster/hook.hpp) in each peer. This class is the empty one
// of the postgresql mode, whose nodes exchange no sessions, wills or backlogs.
//
// All calls run on the peer's reactor.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/peers/disk_backlog.hpp"
#include "broker/peers/link.hpp"
#include "broker/peers/local_parts.hpp"

namespace dunlin {

class peer_hook {
 public:
  explicit peer_hook(const local_parts& p) : parts_(p) {}
  virtual ~peer_hook() = default;

  // -- the path of a message --
  // Stores frames while the other node is down. Null: only the link buffers them.
  virtual disk_backlog* backlog() const { return nullptr; }
  virtual void messages_arrived() {}
  virtual void backlog_message_refused() {}
  // The other node has just returned, and sessions have left this node meanwhile.
  virtual bool has_missed_moves() const { return false; }
  // This node was partitioned or paused, and may not have reached all nodes yet.
  virtual bool catches_up() const { return false; }

  // -- from the other node --
  // A frame with a takeover step, a will or a delayed message. False: it is corrupt.
  virtual bool take(node_link::half&, const proto::Frame&, std::string_view body) { return true; }
  virtual void barrier_requested() {}
  virtual void has_sessions(bool any) {}

  // -- the other node's state; `again`: it is the same process as before --
  virtual void joining(bool again) {}  // before shards and registries learn of it
  virtual void joined(bool again) {}
  virtual void silence_changed() {}
  virtual void on(const peer_standing&) {}
  virtual void evict() { parts_.tell_all(peer_left{parts_.peer}); }
  virtual void evicted() {}  // after pending barriers have been released

  // -- from this node --
  virtual void on(transfer&) {}
  virtual void on(const hand_over_wills&) {}
  virtual void on(const keep_delayed&) {}

 protected:
  const local_parts& parts_;
};

}  // namespace dunlin
