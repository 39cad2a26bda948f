#include "broker/session/observe/user_index.hpp"

#include <absl/hash/hash.h>

#include <atomic>
#include <map>
#include <memory>
#include <mutex>

#include "broker/session/ownership/registry.hpp"

namespace dunlin {
namespace {

using index_state = node_context::index_state;

uint64_t hash_of_user(std::string_view user) { return absl::Hash<std::string_view>()(user); }

bool is_indexed(session& s) {
  return s.node().user_index_state.load() != index_state::absent && !s.state().user_name().empty();
}

user_index& index_of(session& s) { return registry_on(s.node(), s.home().index()).users(); }

std::pair<uint64_t, caf::strong_actor_ptr> index_entry(session& s) {
  return {hash_of_user(s.state().user_name()), s.ctrl()};
}

// Who waits for the build of each node in this process. The walk owns the list, so the list ends
// with a node that stops early.
using index_waiters = std::vector<std::function<void()>>;
struct index_builds {
  std::mutex mutex;  // also for the lists, and for changes of user_index_state
  std::map<const node_context*, std::weak_ptr<index_waiters>> by_node;
};
index_builds& index_builds_of_process() {
  static auto& all = *new index_builds;
  return all;
}

void complete_index(node_context& n, const index_waiters& waiters) {
  index_builds& builds = index_builds_of_process();
  std::unique_lock lock(builds.mutex);
  n.user_index_state = index_state::complete;
  builds.by_node.erase(&n);
  lock.unlock();
  for (const auto& done : waiters) done();
}

// A registry names the sessions of some slots, and each is added on its own reactor. The last
// reactor to finish goes on.
void index_slots(node_context& n, uint32_t first, const std::shared_ptr<index_waiters>& waiters) {
  constexpr size_t sessions_per_turn = 1024;
  if (first == slot_count) return complete_index(n, *waiters);
  const size_t parts = n.registries.size(), part = part_of(first, parts);
  n.reactors[part]->post([&n, first, parts, part, waiters] {
    std::vector<std::vector<session_actor>> by_reactor(n.reactors.size());
    uint32_t slot = first;
    for (size_t seen = 0;
         seen < sessions_per_turn && slot < slot_count && part_of(slot, parts) == part; ++slot)
      registry_on(n, part).sessions().for_each_in(slot, [&](const registry_entry& e) {
        by_reactor[session_of(e.who)->home().index()].push_back(e.who);
        ++seen;
      });
    const auto due = std::make_shared<std::atomic<size_t>>(by_reactor.size());
    for (size_t i = 0; i < by_reactor.size(); ++i)
      n.reactors[i]->post([&n, slot, due, waiters, some = std::move(by_reactor[i])] {
        for (const session_actor& s : some) user_index::add(*session_of(s));
        if (--*due == 0) index_slots(n, slot, waiters);
      });
  });
}

}  // namespace

void user_index::add(session& s) {
  if (is_indexed(s) && s.present_phase() != session::phase::forgotten)
    index_of(s).sessions_.insert(index_entry(s));
}

void user_index::remove(session& s) {
  if (is_indexed(s)) index_of(s).sessions_.erase(index_entry(s));
}

// From the change of the state on, sessions add themselves. So the walk misses none.
void user_index::build(node_context& n, std::function<void()> done) {
  index_builds& builds = index_builds_of_process();
  std::unique_lock lock(builds.mutex);
  if (n.user_index_state.load() == index_state::complete) {
    lock.unlock();
    n.reactors[0]->post(std::move(done));
    return;
  }
  if (const auto waiters = builds.by_node[&n].lock();
      waiters && n.user_index_state.load() == index_state::building) {
    waiters->push_back(std::move(done));
    return;
  }
  const auto waiters = std::make_shared<index_waiters>();
  waiters->push_back(std::move(done));
  builds.by_node[&n] = waiters;
  n.user_index_state = index_state::building;
  lock.unlock();
  index_slots(n, 0, waiters);
}

std::vector<session_actor> user_index::find(std::string_view user, const session_actor& after,
                                            size_t most) const {
  const uint64_t hash = hash_of_user(user);
  std::vector<session_actor> found;
  for (auto it = sessions_.upper_bound({hash, caf::actor_cast<caf::strong_actor_ptr>(after)});
       it != sessions_.end() && it->first == hash && found.size() < most; ++it) {
    auto who = caf::actor_cast<session_actor>(it->second);
    if (session& s = *session_of(who); s.state().user_name() == user && !s.is_transferring())
      found.push_back(std::move(who));
  }
  return found;
}

}  // namespace dunlin
