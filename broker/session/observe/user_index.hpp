// The sessions of one reactor, by the hash of their user's name. It stays empty until the first
// search for a user builds it (client_list.cpp). It is an ordered set, so that removal stays cheap
// when a whole fleet shares one user.
//
//   user_index::remove(s);  s.state().set_user_name("ann");  user_index::add(s);
#pragma once

#include <absl/container/btree_set.h>

#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>

namespace dunlin {

class session;

class user_index {
 public:
  // On the session's reactor. They do nothing while the node has no index.
  static void add(session& s);
  static void remove(session& s);

  // Calls `visit` for each session of the user, until it returns false.
  void for_each(std::string_view user, const std::function<bool(session&)>& visit) const;

 private:
  absl::btree_set<std::pair<uint64_t, session*>> sessions_;
};

}  // namespace dunlin
