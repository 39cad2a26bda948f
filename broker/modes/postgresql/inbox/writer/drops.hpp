// Accounts for the messages that do not reach their session (sql/functions/drops.sql). A part of
// the writer.
//
// Once a second it adds what connected sessions have dropped to their rows, lets the database
// delete expired messages, and takes the sessions that have ended there. One node takes each of
// these, counts its messages and records its events.
#pragma once

#include <absl/container/btree_map.h>

#include <cstdint>

#include "broker/modes/postgresql/inbox/coordinator.hpp"

namespace dunlin::inbox {

class drops {
 public:
  explicit drops(coordinator& c) : co_(c) {}

  void add(const owner_drops& d);
  // A message with an ID in the next append.
  struct observed {
    mqtt::message_ptr msg;
    key id{};
    int64_t queue = 0;
    uint32_t index = 0;  // among the messages of the append for this queue
  };
  void observe(observed o) { observed_.push_back(std::move(o)); }
  // What an append has dropped. The rows have it already.
  void count(const append_result& r);
  // No stored session subscribes to this message. It is a drop if nobody else does either.
  void count_unmatched(const publish_item& item, const core::publisher& from);
  // The next claim of this session is an operator's, who ends it.
  void expect_deletion(const key& id) { co_.store().note_deletion(id); }
  void flush();

 private:
  static constexpr uint64_t settle_interval_ms = 1000, log_interval_ms = 1000;
  static constexpr size_t batch_max = 1000;

  void settled(const settled_drops& result);
  void record(const ended_session& s);
  void record_observed(const append_result& r);

  coordinator& co_;
  std::vector<observed> observed_;
  absl::btree_map<key, owner_drops> unwritten_;  // at most one for each session
  key resume_at_{};                              // in unwritten_, so that each gets its turn
  bool settling_ = false;
  uint64_t next_settle_ms_ = 0, next_log_ms_ = 0, unlogged_clients_ = 0;
};

}  // namespace dunlin::inbox
