// What receivers, shards and publishers can see of a gate without asking the admission actor.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "broker/core/amount.hpp"
#include "broker/core/filter.hpp"
#include "broker/core/shared_group.hpp"

namespace dunlin::rules {
class condition;
}

namespace dunlin {

struct gate_status {
  // Whether the queue stays below three quarters with these messages. If so, they count.
  bool take_spare(const core::amount& a) {
    const auto messages = static_cast<int64_t>(a.messages), bytes = static_cast<int64_t>(a.bytes);
    if (spare_messages.load() < messages || spare_bytes.load() < bytes) return false;
    spare_messages -= messages;
    spare_bytes -= bytes;
    return true;
  }

  const uint64_t id = 0;
  const std::string name = {};  // a client ID, the filter of a group, or the ID of a rule
  const bool is_rule = false;
  std::atomic<bool> is_bridge{false};  // the rule sends to another MQTT broker
  // The receiver is full, and drops nothing. Publishers that can be refused do not wait for it.
  std::atomic<bool> is_blocked{false};
  std::atomic<uint64_t> refused{0};     // messages, until the receiver has counted them
  std::atomic<bool> holds_mqtt5{true};  // false: their messages pass unless it is blocked
  std::atomic<bool> has_waiters{false};
  std::atomic<bool> is_slowing{false};  // somebody has waited within the last second
  std::atomic<int64_t> spare_messages{0}, spare_bytes{0};
};
using gate_ptr = std::shared_ptr<gate_status>;

// For the gates of one message. True: the caller must refuse it, and the blocked gates count it.
inline bool refuse_if_blocked(std::span<const gate_ptr> gates) {
  bool is_refused = false;
  for (const gate_ptr& g : gates) {
    if (!g->is_blocked) continue;
    ++g->refused;
    is_refused = true;
  }
  return is_refused;
}

// Which messages a receiver gets.
struct gate_interests {
  struct filter {
    std::string text;  // with "$share/name/" if the receiver is a member of that group
    bool no_local = false;
    bool operator==(const filter&) const = default;
  };
  std::vector<filter> filters = {};
  bool gets_p2p = false;                                   // {parent}/p2p/{name}
  std::shared_ptr<const rules::condition> condition = {};  // of a rule; null: every payload

  bool operator==(const gate_interests&) const = default;
};

// A group without a queue of its own, as a shard sees it that has chosen a crowded member.
struct group_members {
  core::filter_ptr filter;
  core::shared_text name;
  core::share_strategy strategy = core::share_strategy::round_robin;
  std::vector<uint64_t> hashes = {};  // of the members among which it chooses
  // The response: whether messages for the group wait in their publishers' sessions.
  std::shared_ptr<std::atomic<bool>> is_listed = {};
};

}  // namespace dunlin
