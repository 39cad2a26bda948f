// limits.offline_sessions_max for the sessions in this process. A session without messages that is
// over the limit ends with its connection. One with messages takes the place of the newest offline
// session that has none, and ends only if there is no such session. Thread-safe.
#pragma once

#include <absl/container/btree_map.h>

#include <mutex>

#include "broker/routing/actors.hpp"

namespace dunlin {

class session;

bool has_messages(session& s);

class offline_limit {
 public:
  // For as long as the session is offline.
  void add(session& s);
  void remove(session& s);
  // Ends one session, unless the node is within the limit by then.
  void make_room_for(const session_actor& newcomer);

 private:
  session_actor take_newest();

  std::mutex mutex_;
  // Those that were not found to have messages. An offline session lives until it is removed.
  absl::btree_map<caf::actor_id, session*> candidates_;
};

}  // namespace dunlin
