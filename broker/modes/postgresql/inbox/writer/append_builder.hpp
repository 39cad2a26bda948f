// Collects the changes of one append call: one chunk for each session. Pure.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <span>
#include <utility>

#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin::inbox {

// One delivery for the subscriptions of one session (MQTT 5.0 section 3.3.4). Its QoS is 0 if the
// inbox does not get the message. `is_publisher`: the message is that session's own.
core::delivery merge_subscriptions(const mqtt::message_ptr& msg, std::span<const subscriber> all,
                                   bool is_publisher);

class append_builder {
 public:
  explicit append_builder(int64_t offset_ms) : offset_ms_(offset_ms) {}

  // With many `receivers`, a large message is stored once for all of them. It must outlive this.
  void add(const key& id, int64_t queue, const core::delivery& d, size_t receivers = 1,
           bool has_receipt = false);
  // What one call may add to one queue or group.
  struct share {
    uint64_t messages = 0, bytes = 0;
  };
  // Whether the next message for this queue has to wait for another call. That is also so after a
  // message that is stored once, which must be the last of its chunk.
  bool is_complete(int64_t queue, const share& most) const;
  void add_to_group(const key& id, int64_t queue, const core::delivery& d,
                    std::optional<int64_t> affinity);
  void set_progress(const key& id, int64_t queue, const progress& done);
  // The last change of a receipt counts.
  void set_receipt(int64_t queue, uint16_t packet_id, const std::optional<key>& through,
                   const key& before = {});

  uint32_t count_of(int64_t queue) const;  // its messages so far
  const std::vector<queue_change>& queues() const { return request_.queues; }
  size_t rows() const { return request_.queues.size() + request_.groups.size(); }
  size_t bytes() const { return bytes_; }
  bool empty() const { return rows() == 0 && receipts_.empty(); }
  append_request finish() &&;

 private:
  queue_change& change_of(const key& id, int64_t queue);
  uint32_t body_of(const mqtt::message& m);
  void note_size(const share& size);
  void pack(queue_change& c, const core::delivery& d, bool shares_body);

  const int64_t offset_ms_;
  append_request request_;
  absl::flat_hash_map<int64_t, size_t> index_;  // in request_.queues, by queue
  absl::flat_hash_map<int64_t, share> group_sizes_;
  absl::flat_hash_map<std::pair<int64_t, uint16_t>, receipt_change> receipts_;
  absl::flat_hash_map<const mqtt::message*, uint32_t> bodies_;
  size_t bytes_ = 0;
  share largest_;  // of any queue or group
};

}  // namespace dunlin::inbox
