// Replicas of the wills of another node's clients: when that node dies, nobody there can
// publish them.
//
// Pure; each peer has one. If a client connects to another node in time, its will is not published.
//
//   replica_table wills;  wills.keep("lamp-1", will);  wills.forget("lamp-2");
//   wills.owner_died(now_ms);
//   for (auto& w : wills.take_due(now_ms)) publish(w);
//   for (auto& w : wills.take_due(~0ull)) give_to_another_node(w);
//   for (auto& published : wills.owner_met(true)) tell_owner(published);  // it was only paused
#pragma once

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/session_state.hpp"

namespace dunlin {

class replica_table {
 public:
  using will_ptr = std::shared_ptr<const core::will>;
  struct orphan {
    std::string client_id;
    will_ptr what;
    uint64_t due_ms;
    bool adopted = false;
    bool is_final = false;  // the process that had the client cannot come back
  };
  using published = std::vector<std::pair<std::string, uint32_t>>;  // clients, and their epochs
  // The clients have so much time to connect to another node before their wills are published. A
  // will with a longer delay is published after that delay.
  static constexpr uint64_t grace_ms = 5000;

  void keep(const std::string& client_id, will_ptr w) { kept_[client_id] = std::move(w); }
  void forget(const std::string& client_id) { kept_.erase(client_id); }

  void owner_died(uint64_t now_ms, uint64_t wait_ms = grace_ms) {
    for (auto& [client_id, w] : std::exchange(kept_, {}))
      orphans_.push_back(
          {client_id, w, now_ms + std::max<uint64_t>(wait_ms, w->delay_s * 1000ull)});
  }
  // The client's node is dead already, and another node has kept the will until now.
  void adopt(const std::string& client_id, will_ptr w, uint64_t now_ms) {
    const uint64_t due_ms = now_ms + w->delay_s * 1000ull;
    orphans_.push_back({.client_id = client_id,
                        .what = std::move(w),
                        .due_ms = due_ms,
                        .adopted = true,
                        .is_final = true});
  }
  // The node is here, and takes care of its clients. `again`: it is the process that seemed to be
  // dead. Returns the clients whose wills were due meanwhile: the node must not publish them again.
  published owner_met(bool again) {
    const published all = std::exchange(published_, {});
    if (again) std::erase_if(orphans_, [](const orphan& o) { return !o.is_final; });
    for (orphan& o : orphans_) o.is_final = true;
    return again ? all : published();
  }
  uint64_t next_due_ms() const {  // ~0: there is none
    uint64_t next = ~0ull;
    for (const orphan& o : orphans_) next = std::min(next, o.due_ms);
    return next;
  }
  std::vector<orphan> take_due(uint64_t now_ms) {
    const auto due = std::partition(orphans_.begin(), orphans_.end(),
                                    [&](const orphan& o) { return o.due_ms > now_ms; });
    std::vector<orphan> taken(std::make_move_iterator(due),
                              std::make_move_iterator(orphans_.end()));
    orphans_.erase(due, orphans_.end());
    for (const orphan& o : taken)
      if (!o.is_final) published_.emplace_back(o.client_id, o.what->epoch);
    return taken;
  }
  size_t orphans() const { return orphans_.size(); }

 private:
  absl::flat_hash_map<std::string, will_ptr> kept_;
  std::vector<orphan> orphans_;
  published published_;  // of a node that may have been paused
};

}  // namespace dunlin
