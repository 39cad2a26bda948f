#include "broker/session/observe/user_index.hpp"

#include <absl/hash/hash.h>

#include <atomic>
#include <memory>

#include "broker/session/observe/client_list.hpp"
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

// A registry names the sessions of some slots, and each is added on its own reactor. The last
// reactor to finish goes on.
void index_slots(node_context& n, uint32_t first, std::function<void()> done) {
  constexpr size_t sessions_per_turn = 1024;
  if (first == slot_count) {
    n.user_index_state = index_state::complete;
    return done();
  }
  const size_t parts = n.registries.size(), part = part_of(first, parts);
  n.reactors[part]->post([&n, first, parts, part, done = std::move(done)] {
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
      n.reactors[i]->post([&n, slot, due, done, some = std::move(by_reactor[i])] {
        for (const session_actor& s : some) user_index::add(*session_of(s));
        if (--*due == 0) index_slots(n, slot, done);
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
  index_state absent = index_state::absent;
  n.user_index_state.compare_exchange_strong(absent, index_state::building);
  index_slots(n, 0, std::move(done));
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
