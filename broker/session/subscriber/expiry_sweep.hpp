// Removes expired messages from the queues of one reactor's sessions, whose clients may never
// return. It knows only the sessions that have queued a message with an expiry, and visits each
// when its first one is due. PostgreSQL sweeps the queues that it stores itself.
//
// A visit also examines the messages that stay. That work is rate-limited, and gets a higher rate
// when the memory or the store is half full.
//
//   expiry_sweep::watch(session, msg->expires_ms());
#pragma once

#include <absl/container/btree_set.h>
#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <utility>

#include "broker/session/base.hpp"
#include "runtime/next_turn.hpp"

namespace dunlin {

class expiry_sweep {
 public:
  expiry_sweep(net::reactor& home, const node_context& n) : home_(home), node_(n) {}

  // The session has queued a message that expires then.
  static void watch(session_base& s, uint64_t expiry_ms) {
    if (expiry_ms != mqtt::message::never) [[unlikely]]
      of(s).add(s, expiry_ms);
  }
  // The same for all messages that it has queued in memory.
  static void watch_queue(session_base& s);
  // Its queue has ended.
  static void forget(session_base& s) { of(s).remove(s); }

 private:
  struct entry {
    session_actor who;  // keeps the session alive
    uint64_t due_ms = mqtt::message::never;
  };

  static expiry_sweep& of(const session_base& s);
  void add(session_base& s, uint64_t due_ms);
  void remove(session_base& s);
  bool is_limit_near() const;
  void run();
  void visit(session_base& s, core::sweep_step& step);

  net::reactor& home_;
  const node_context& node_;
  absl::flat_hash_map<session_base*, entry> sessions_;
  absl::btree_set<std::pair<uint64_t, session_base*>> by_time_;
  int64_t credit_ = 0;  // unexpired messages that it may examine
  uint64_t credited_ms_ = 0;
  net::member_timer<&expiry_sweep::run> timer_{*this};
  next_turn next_step_{home_, [this] { run(); }};
};

}  // namespace dunlin
