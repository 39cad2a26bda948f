// Polls for the node's mail, fetches chunks, and gives them to the sessions. A part of the
// coordinator. It polls while there is mail, and at once when another node pokes this one. Usually
// the node that has appended a chunk has sent it here before, and its mail is deleted unread.
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <deque>
#include <utility>
#include <vector>

#include "broker/modes/postgresql/inbox/coordinator.hpp"

namespace dunlin::inbox {

class reader {
 public:
  explicit reader(coordinator& c) : co_(c) {}

  // This node has claimed the queue, and will attach its session.
  void expect(const grant& g);
  void attach(int64_t queue, const session_actor& who);
  void detach(int64_t queue) {
    queues_.erase(queue);
    wanted_.erase(queue);
  }
  // All queues of the last claim call are expected by now.
  void forget_early() { early_.clear(); }

  void announce(chunk c);
  void take(std::string_view appended);  // pack.hpp
  void fetch(const fetch_request& r) {
    fetches_.push_back(r.queue);
    wanted_[r.queue] = r;
  }
  void poll_soon() { poll_is_due_ = true; }
  void mail_deleted(const std::vector<int64_t>& ids);
  void tick();
  void flush();

 private:
  static constexpr size_t fetches_max = 250;  // in one call
  static constexpr uint64_t idle_poll_interval_ms = 250;
  struct owned_queue {
    session_actor who = {};
    int64_t claim = 0;
    uint64_t next = 0;  // the highest that was announced
  };
  using asker = std::pair<int64_t, session_actor>;  // of a fetch from that queue

  void polled(const std::vector<asker>& askers, poll_result result);

  coordinator& co_;
  absl::flat_hash_map<int64_t, owned_queue> queues_;
  // Mail for a queue may come before the response to its claim.
  absl::flat_hash_map<int64_t, uint64_t> early_;
  std::deque<int64_t> fetches_;
  absl::flat_hash_map<int64_t, fetch_request> wanted_;  // by queue
  absl::flat_hash_set<int64_t> read_mail_;              // until it is deleted
  bool polling_ = false, poll_is_due_ = false;
  uint64_t next_poll_ms_ = 0;
};

}  // namespace dunlin::inbox
