// Clients' acknowledgements that are not in the database yet, and when each is due. Pure.
//
// Storing an acknowledgement updates the session's row, as its message did. So those of a session
// with little traffic are deferred, and several share one update of its row.
#pragma once

#include <absl/container/btree_set.h>
#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <utility>

#include "broker/modes/postgresql/inbox/writer/append_builder.hpp"

namespace dunlin::inbox {

class progress_buffer {
 public:
  static constexpr uint64_t deferred_messages_max = 16, deferred_bytes_max = 16 << 10;
  // Other progress waits so long for a call that writes its row anyway.
  static constexpr uint64_t prompt_ms = 30;
  struct deferral {
    uint32_t interval_ms = 0;  // 0: none
    // Deferred messages still count toward these limits, so they may use only a small share.
    uint64_t queue_messages_max = 0, queue_bytes_max = 0;
  };

  void add(const grant& of, const progress& done, uint64_t now_ms, const deferral& d);
  // It goes into the next call, however large that is.
  void add_urgent(const grant& of, const progress& done);
  void remove(int64_t queue);

  // Adds what is due, and the progress of the queues that the call writes anyway. False: something
  // is still due, because the call has reached `rows_max`.
  bool move_to(append_builder& b, uint64_t now_ms, size_t rows_max);

 private:
  static constexpr uint64_t urgent_ms = 0;
  struct entry {
    key id{};
    progress done = {};
    uint64_t due_ms = ~uint64_t{0};
  };
  entry& merge(const grant& of, const progress& done);
  void schedule(int64_t queue, entry& e, uint64_t due_ms);
  void move_to(append_builder& b, int64_t queue);

  absl::flat_hash_map<int64_t, entry> entries_;        // by queue
  absl::btree_set<std::pair<uint64_t, int64_t>> due_;  // due_ms and queue
};

}  // namespace dunlin::inbox
