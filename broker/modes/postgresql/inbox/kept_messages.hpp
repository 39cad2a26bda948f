// Retained and delayed messages in the database. A part of the coordinator.
//
// The shards keep retained messages in memory and forward each new one to all nodes. The node
// that accepts one also writes it here before its PUBACK, and every node reads what the others have
// written. So a retained message survives all nodes, and crosses a partition between them.
//
// A delayed message is only in the database. When it is due, one node claims and publishes it.
// One that waits for its permission stays claimed, and the node has a copy.
#pragma once

#include <absl/container/btree_map.h>

#include <deque>
#include <functional>
#include <utility>
#include <vector>

#include "broker/modes/postgresql/inbox/coordinator.hpp"
#include "broker/modes/postgresql/inbox/paced_call.hpp"

namespace dunlin::inbox {

class kept_messages {
 public:
  explicit kept_messages(coordinator& c) : co_(c) {}

  void keep(const std::vector<kept_message>& all, std::function<void(bool stored)> done);
  // A receiver has responded to the delayed messages that are being published.
  void accepted_by_receiver();
  void tick();
  void flush();

 private:
  static constexpr uint64_t poll_interval_ms = 250;  // while the heartbeat reports work
  static constexpr size_t batch_bytes_max = 4 << 20;

  struct batch {
    absl::btree_map<key, retained_row> retained = {};  // the last one of each topic
    std::vector<mqtt::message_ptr> forwarded = {};     // the shards are told of their commit
    std::vector<delayed_row> delayed = {};
    std::vector<std::function<void(bool)>> done = {};
    size_t requests = 0, messages = 0, bytes = 0;
  };

  void send_batch();
  void load_retained();
  std::vector<mqtt::message_ptr> unpack(const std::vector<retained_row>& rows) const;
  void give_to_shards(const std::vector<mqtt::message_ptr>& committed);
  void claim_delayed();
  void publish(const std::vector<std::string>& messages);
  void publish_or_hold(int64_t id, core::delayed::entry e);
  bool retry_denied();

  coordinator& co_;
  std::deque<batch> batches_;
  paced_call pace_{co_};
  bool writing_ = false, loading_ = false, publishing_ = false;
  int64_t retained_version_ = 0;
  postgresql::due_work::version loaded_;  // as reported before the last complete load
  std::vector<int64_t> claimed_;          // delayed messages; the next claim deletes them
  // Those that wait for their permission, in their order. The first `to_retry_` are checked again.
  std::deque<std::pair<int64_t, core::delayed::entry>> denied_;
  size_t to_retry_ = 0;
  uint64_t rights_version_ = 0;
  uint32_t responses_due_ = 0;
  uint64_t next_poll_ms_ = 0;
};

}  // namespace dunlin::inbox
