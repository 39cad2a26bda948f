// The sessions of one reactor, by the hash of their user's name. It stays empty until the first
// search for a user builds it. It is an ordered set, so that removal stays cheap when a whole fleet
// shares one user.
//
//   user_index::remove(s);  s.state().set_user_name("ann");  user_index::add(s);
#pragma once

#include <absl/container/btree_set.h>

#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/routing/node_context.hpp"

namespace dunlin {

class user_index {
 public:
  // On the session's reactor. They do nothing while the node has no index.
  static void add(session& s);
  static void remove(session& s);
  // Adds all sessions of the node, some in each turn, and then calls `done` on a reactor's thread.
  static void build(node_context& n, std::function<void()> done);

  // The first `most` sessions of the user that follow `after`, which is null at the beginning.
  std::vector<session_actor> find(std::string_view user, const session_actor& after,
                                  size_t most) const;

 private:
  absl::btree_set<std::pair<uint64_t, caf::strong_actor_ptr>> sessions_;
};

}  // namespace dunlin
