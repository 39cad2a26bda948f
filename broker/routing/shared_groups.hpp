// The shared subscriptions of one shard: who belongs to each group, and who of them gets a message.
//
//   shared_groups groups(seed);
//   bool created;
//   group& g = groups.join(subscribe, target, settings, created);
//   group::member* m = groups.pick(g, topic, from, settings, nullptr);
#pragma once

#include <absl/container/btree_map.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "broker/core/shared_group.hpp"
#include "broker/operate/share_drops.hpp"
#include "broker/routing/cluster/peer_target.hpp"
#include "broker/routing/inbox_gate.hpp"
#include "broker/routing/outbox.hpp"

namespace dunlin {

// A member as the nodes tell each other of it: "$share/group/filter", a zero byte, the hash of its
// client ID, an 'i' if it uses the group's inbox (postgresql mode), and a digit for its readiness.
// In a `sticky` group of the postgresql mode, the claim of its session takes the place of the hash.
struct member_text {
  core::filter_ptr filter;
  core::shared_text group;
  uint64_t client_hash = 0;
  core::readiness state = core::readiness::offline;
  bool uses_inbox = false;

  std::string to_text() const;
  static std::optional<member_text> parse(std::string_view text);
};

struct group final : destination {
  struct member {
    session_target* to = nullptr;  // null: the member is on another node
    uint32_t id = 0;               // subscription identifier
    mqtt::subscription_options options;
    uint64_t client_hash = 0;
    bool keeps = false;           // it got messages while it was offline, since all members were
    bool watched = false;         // see shard::busy_
    peer_target* node = nullptr;  // where it is; null: here
    core::readiness told = core::readiness::offline;  // as other nodes are told, or have told
    bool uses_inbox = false;                          // persistent, at QoS 1 or 2
    // Its subscription is forbidden, so it only keeps the group (session/connect/withheld.hpp).
    bool is_withheld = false;

    core::readiness readiness() const;
    // Whether it is on this node, and its messages outlive the process.
    bool stores_and_is_connected() const {
      return to && !is_withheld && options.qos > 0 && to->status->is_stored() &&
             to->status->online.load();
    }
    uint64_t outstanding() const;
    uint64_t hash() const { return client_hash; }
  };

  group(const core::filter_ptr& f, const core::shared_text& n);
  void set_told(member& m, core::readiness r);  // `m` and others move
  member* find(const receiver_status* s);
  member* find(uint64_t client_hash, const peer_target* node);
  std::vector<uint64_t> candidates();  // the hashes of the members that can get a message
  bool is_listed() const { return listed && listed->load(std::memory_order_relaxed); }
  member_text text_of(const member& m) const {
    return {filter, name, m.client_hash, m.told, m.uses_inbox};
  }

  const core::filter_ptr filter;  // without "$share/group/"
  const core::shared_text name;
  const uint32_t share;  // names the group in deliveries
  core::shared_group<member> of;
  // Gets its QoS 1 and 2 messages in place of the members (queues/group_queue.hpp); null: none.
  session_target* queue = nullptr;
  std::shared_ptr<receiver_status> queue_status;
  std::shared_ptr<std::atomic<bool>> listed;  // as in group_members; null: it was never crowded
  uint64_t reported_ms = 0;                   // its members, to the admission actor
};

class shared_groups {
 public:
  explicit shared_groups(uint64_t seed, operate::share_drops* drops = nullptr)
      : drops_(drops), random_(seed) {}

  group* find(const core::shared_text& name, const core::filter_ptr& filter) const;
  group& open(const core::shared_text& name, const core::filter_ptr& filter, bool& created);
  // Adds the member of a subscription, or gives it the new options. `created` tells that the group
  // is new.
  group& join(const subscribe_to& s, session_target& t, const topic_settings& settings,
              bool& created);
  // The same for a member on another node.
  group& join(const member_text& m, peer_target& node, bool& created);
  void remove(const group& g);
  const auto& by_key() const { return by_key_; }

  // The member that gets this message; null when there is none. `inboxes` may be null.
  group::member* pick(group& g, std::string_view topic, const core::publisher& from,
                      const topic_settings& settings, const inbox_gate* inboxes);

 private:
  bool has_inbox(const group& g, const inbox_gate* inboxes);

  absl::btree_map<std::string, std::unique_ptr<group>> by_key_;  // "group/filter"
  operate::share_drops* drops_;                                  // null: they are not counted
  uint64_t random_;
  std::shared_ptr<const core::route_table> routes_;  // a copy of inbox_gate::routes
};

}  // namespace dunlin
