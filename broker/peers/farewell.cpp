// What other_nodes does when this node shuts down.
#include <algorithm>
#include <memory>
#include <utility>

#include "broker/peers/other_nodes.hpp"

namespace dunlin {

namespace {

bool stays(const cluster::member& m) {
  return m.standing == cluster::standing::alive && m.reachable && !m.process.leaving();
}

}  // namespace

void other_nodes::announce_leaving(std::function<void(std::string)> done) {
  first().post([this, done = std::move(done)] {
    membership_.announce_leaving(now_ms());
    act();
    // The node that has begun last: in a rolling restart it is not stopped again, and it has the
    // fewest clients.
    proto::Member next;
    for (const cluster::member& m : membership_.members())
      if (stays(m) && m.process.has_client_address() &&
          m.process.incarnation() > next.incarnation())
        next = m.process;
    done(next.client_address());
  });
}

void other_nodes::hand_over_messages(std::function<void(bool)> done) {
  first().post([this, done = std::move(done)] {
    const auto all = membership_.members();
    const auto heir = std::find_if(all.begin(), all.end(), stays);
    if (heir == all.end()) return done(false);
    const peer_actor to = others_[heir->process.name()].actor;
    for (const auto& [name, other] : others_) caf::anon_send(other.actor, hand_over_wills{to});
    for (const auto& shard : node_.shards) caf::anon_send(shard, hand_over_delayed{to});
    done(true);
  });
}

// A fence comes back from the other node when it has taken all that was sent before.
void other_nodes::flush(std::function<void()> done) {
  first().post([this, done = std::move(done)] {
    std::vector<peer_actor> alive;
    for (const auto& [name, other] : others_)
      if (other.alive) alive.push_back(other.actor);
    alive.empty() ? done() : after_fences(alive, done);
  });
}

void other_nodes::after_fences(const std::vector<peer_actor>& of,
                               const std::function<void()>& done) {
  const auto due = std::make_shared<std::atomic<size_t>>(of.size());
  const auto passed = [due, done] {
    if (--*due == 0) done();
  };
  for (const peer_actor& p : of) caf::anon_send(p, want_fence{passed});
}

void other_nodes::leave() {
  timer_.cancel();
  membership_.leave(now_ms());
  act();
}

}  // namespace dunlin
