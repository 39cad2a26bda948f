// Shared subscriptions with a stored member have an inbox of their own. Members that have room move
// messages from there into theirs, so nothing is chosen for a member that is gone. This is the list
// of the members on this node. A part of the coordinator.
//
// A node that appends to a group wakes only the node of one member, and takes the members in turn.
// If that node lacks room, it makes all nodes poll. If it has failed, their periodic polls find the
// messages.
//
// With a hash strategy or `sticky`, whoever asks moves the next messages to the connected members
// that they belong to, on any node.
//
// A message that a group accepted before its first stored member subscribed is not in the inbox.
// If a member's node fails, the QoS 2 messages that it has read ahead stay with that member.
// After a reload to or from `sticky`, QoS 0 and 1 can select different members until they return.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <string>
#include <vector>

#include "broker/modes/postgresql/inbox/coordinator.hpp"
#include "broker/modes/postgresql/inbox/groups/absent_members.hpp"
#include "broker/modes/postgresql/inbox/groups/member_holdings.hpp"

namespace dunlin::inbox {

class groups {
 public:
  explicit groups(coordinator& c) : co_(c), absent_(c) {}

  // `text` is "$share/name/filter", `options` come from pack_member(). `is_persistent`: the
  // session is stored, and subscribes at QoS 1 or 2.
  void join(const grant& member, const std::string& text, std::string options, bool is_persistent);
  void leave(int64_t queue, const std::string& text);
  void remove_member(int64_t queue);
  void set_room(const requests::offer_room& r);

  std::vector<key> to_poll() const;
  void has_messages(const key& id, uint64_t count);
  // No other node was told of these new messages.
  void has_turn(const key& id, uint64_t count);
  void wake_all_nodes() const;
  // Those that are declared or have a persistent member here, so returned messages stay stored.
  std::vector<key> lasting() const;
  void flush();
  void tick();

 private:
  static constexpr uint64_t take_max = 2000;  // messages of one group in one call

  struct member {
    grant of = {};
    uint64_t next = 0, limit = 0, ahead = 0;
    std::vector<key> groups = {};
  };
  struct seat {
    int64_t queue = 0;
    std::string options = {};
    bool is_persistent = false;
    member_holdings holds = {};
    bool is_taking = false;
  };
  struct group {
    std::string text = {}, name = {}, filter = {};
    uint32_t share = 0;
    uint64_t drops_written = 0;  // of routing_context::share_drops
    std::vector<seat> seats = {};
    size_t turn = 0;
    uint64_t messages = 0;  // as far as this node knows
    uint64_t assigned = 0;  // by has_turn(), and not yet in `messages`
  };

  void leave(int64_t queue, const key& id);
  seat* seat_of(const key& id, int64_t queue);
  uint32_t member_messages_max(const group& g) const;  // 0: no limit
  void write_drops(const key& id, group& g);
  void share_out(const key& id, group& g, std::vector<take_request>& requests);
  void taken(const std::vector<take_request>& requests, const std::vector<take_result>& results);

  coordinator& co_;
  absent_members absent_;
  absl::flat_hash_map<int64_t, member> members_;  // by queue
  absl::flat_hash_map<key, group> groups_;
  uint64_t next_drops_ms_ = 0;
  bool taking_ = false, changed_ = false;
};

}  // namespace dunlin::inbox
