// What other_nodes does for operators: tell about the cluster, ask other nodes, share bans.
#include <algorithm>
#include <memory>
#include <utility>

#include "base/wall_clock.hpp"
#include "broker/peers/other_nodes.hpp"
#include "broker/peers/shared_bans.hpp"
#include "runtime/spawn_function.hpp"

namespace dunlin {
namespace {

// A peer that does not answer in this time is shown without its link.
constexpr std::chrono::milliseconds answer_max{1000};

const char* to_text(cluster::standing s) {
  constexpr const char* texts[] = {"alive", "suspected", "dead", "left"};
  return texts[static_cast<int>(s)];
}

struct question {
  operate::cluster_facts facts;
  std::vector<peer_actor> peers;  // of facts.others
  std::function<void(operate::cluster_facts)> done;
  size_t due = 0;

  void answered() {
    if (--due == 0) done(std::move(facts));
  }
};

void ask_peers(caf::actor_system& system, std::shared_ptr<question> q) {
  q->due = q->peers.size() + 1;
  spawn_function(system, [q](function_actor* self) {
    for (size_t i = 0; i < q->peers.size(); ++i)
      self->request(q->peers[i], answer_max, describe_peer{})
          .then(
              [q, i](const operate::peer_facts& f) {
                q->facts.others[i].link = f;
                q->answered();
              },
              [q](const caf::error&) { q->answered(); });
    q->answered();
  });
}

}  // namespace

void other_nodes::describe(std::function<void(operate::cluster_facts)> done) {
  first().post([this, done = std::move(done)]() mutable {
    auto q = std::make_shared<question>();
    q->done = std::move(done);
    const auto facts_of = [](const proto::Member& m) {
      const auto started = static_cast<int64_t>(m.incarnation());
      return operate::member_facts{m.name(), m.address(), started, started, "alive"};
    };
    q->facts.name = options_.config.name();
    q->facts.self = facts_of(self_.node);
    q->facts.self.leaving = membership_.is_leaving();
    // A node that listens on all interfaces knows its host only if it has found itself at a seed.
    for (const auto& [address, r] : refusals_)
      if (r.until_ms == ~0ull && q->facts.self.address.starts_with(':'))
        q->facts.self.address = address;
    const auto all = membership_.members();
    const auto is_down = [&](const std::string& address) {  // so it refuses nobody
      return std::any_of(all.begin(), all.end(), [&](const cluster::member& m) {
        return m.process.address() == address && m.standing != cluster::standing::alive;
      });
    };
    for (const auto& [address, r] : refusals_)
      if (!r.why.empty() && !is_down(address)) q->facts.refusals.push_back({address, r.why});
    for (const auto& o : probe_.objections()) {
      const char* hint = o.is_too_old() ? "" : " (see store.postgresql.url)";
      q->facts.refusals.push_back({o.address, std::string("it ") + o.why + hint});
    }
    for (const roster::row& r : roster_.established(now_ms()))
      if (const auto other = others_.find(r.name);
          r.name != self_.node.name() && (other == others_.end() || !other->second.is_heard()))
        q->facts.unlinked.push_back({r.name, r.address});
    q->facts.absent_seeds.assign(absent_.begin(), absent_.end());
    for (const cluster::member& m : all) {
      auto& f = q->facts.others.emplace_back(facts_of(m.process));
      f.since_ms = wall_clock_ms() - static_cast<int64_t>(now_ms() - m.since_ms);
      f.standing = to_text(m.standing);
      f.leaving = m.standing == cluster::standing::alive && m.process.leaving();
      f.reachable = m.reachable;
      f.expelled = others_.at(f.name).expelled;
      f.is_too_old = others_.at(f.name).is_too_old;
      q->peers.push_back(others_.at(f.name).actor);
    }
    ask_peers(system_, std::move(q));
  });
}

void other_nodes::remove(const std::string& node, std::function<void(bool)> done) {
  first().post([this, node, done = std::move(done)] {
    const bool removed = membership_.remove(node, now_ms());
    act();
    done(removed);
  });
}

void other_nodes::call(const std::string& node, proto::ApiCall c, api_answered done) {
  first().post([this, node, c = std::move(c), done = std::move(done)]() mutable {
    const auto it = others_.find(node);
    if (it == others_.end()) return done({});
    caf::anon_send(it->second.actor, call_api{std::move(c), std::move(done)});
  });
}

void other_nodes::poke(const std::string& node, poke_peer p) {
  if (node.empty())
    for (const auto& [name, other] : others_) caf::anon_send(other.actor, p);
  else if (const auto other = others_.find(node); other != others_.end())
    caf::anon_send(other->second.actor, std::move(p));
}

bool other_nodes::await_messages(std::function<void()> done) {
  if (others_.empty()) return false;
  const auto due = std::make_shared<std::atomic<size_t>>(others_.size());
  const want_fence barrier{[due, done = std::move(done)] {
    if (--*due == 0) done();
  }};
  for (const auto& [name, other] : others_) caf::anon_send(other.actor, barrier);
  return true;
}

void other_nodes::share(const guard::ban& b) {
  first().post([this, text = to_text({b}, wall_clock_ms())] {
    for (const auto& [name, other] : others_) caf::anon_send(other.actor, share_bans{text});
  });
}

}  // namespace dunlin
