// Other nodes that have just joined this one, after a standstill or a split. What their clients
// want is not known yet, so a part of this node (a shard or registry) keeps the messages of its own
// clients until it is: nobody gets an answer for a message that would be lost.
//
// peer_interests has one.
//
//   joining_nodes j(home, [](publish_batch& b, const caf::strong_actor_ptr& from) { ... });
//   j.joined(3);  if (j.hold(batch, sender)) return;  j.told(3);  // publishes what it has held
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "broker/routing/actors.hpp"
#include "runtime/reactor.hpp"

namespace dunlin {

class joining_nodes {
 public:
  using publish = std::function<void(publish_batch& b, const caf::strong_actor_ptr& from)>;
  // `p` publishes a batch that was held, and also sends what that has brought.
  joining_nodes(net::reactor& home, publish p) : home_(home), publish_(std::move(p)) {}

  void joined(uint32_t peer) { wait_for(peer); }
  // It has told a part of what its clients want.
  void heard(uint32_t peer) {
    if (!all_.empty() && all_.contains(peer)) wait_for(peer);
  }
  // It has told everything, or it is silent or gone, so that nobody waits for it.
  void told(uint32_t peer) {
    if (all_.erase(peer)) release();
  }
  bool any() const { return !all_.empty(); }

  // Whether it keeps the batch for now.
  bool hold(publish_batch& b, const caf::strong_actor_ptr& from) {
    using kind = core::publisher::kind;
    if (all_.empty()) [[likely]]
      return false;
    if (b.from.what != kind::client && b.from.what != kind::rule) return false;
    held_.emplace_back(std::move(b), from);
    return true;
  }

 private:
  // A node that says nothing for so long may not be able to connect to this one.
  static constexpr uint64_t patience_ms = 2000;

  void wait_for(uint32_t peer) {
    all_[peer] = home_.now_ms() + patience_ms;
    if (!timer_.armed()) home_.timers().set(timer_, all_[peer]);
  }
  void look() {
    absl::erase_if(all_, [this](const auto& p) { return p.second <= home_.now_ms(); });
    if (!all_.empty()) home_.timers().set(timer_, home_.now_ms() + patience_ms / 4);
    release();
  }
  void release() {
    if (!all_.empty()) return;
    for (auto& [batch, from] : std::exchange(held_, {})) publish_(batch, from);
  }

  net::reactor& home_;
  const publish publish_;
  absl::flat_hash_map<uint32_t, uint64_t> all_;  // until when it is waited for
  std::vector<std::pair<publish_batch, caf::strong_actor_ptr>> held_;
  net::member_timer<&joining_nodes::look> timer_{*this};
};

}  // namespace dunlin
