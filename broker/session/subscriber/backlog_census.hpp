// Finds the longest queues among one reactor's persistent sessions, and those at risk of a loss. It
// knows only the sessions that have messages, and examines them in small steps. PostgreSQL does the
// same for the queues that it stores (sql/functions/census.sql).
#pragma once

#include <absl/container/btree_map.h>

#include <vector>

#include "broker/operate/receiver_backlog.hpp"
#include "broker/session/base.hpp"

namespace dunlin {

class backlog_census {
 public:
  // The session's queue may have changed. Also sets receiver_status::length_bits.
  static void note(session_base& s);
  static void note_if_queued(session_base& s, bool may_have_backlog) {
    if (may_have_backlog || s.state().to_client.queued_messages() > 0 ||
        s.status().length_bits.load(std::memory_order_relaxed) > 0) [[unlikely]]
      note(s);
  }
  static void forget(session_base& s);  // its queue has ended
  // Without what takes longer to find: the name, the drops, and the times of messages.
  static operate::receiver_backlog measure(session& s);

  // Examines the next sessions. True: they were the last ones.
  bool step();
  // Both are valid directly after step().
  const std::vector<session*>& leaders() const { return leaders_; }
  operate::queues_at_risk others() const { return others_; }

 private:
  absl::btree_map<session*, session_actor> sessions_;  // the handle keeps each alive
  session* last_ = nullptr;                            // that this round has examined
  std::vector<session*> leaders_;
  operate::queues_at_risk this_round_, last_round_, others_;
};

}  // namespace dunlin
