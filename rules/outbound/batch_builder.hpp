// Makes one batch for the message queue out of device messages, within the queue's limits. Pure.
//
// Used by outbound_core.
//
//   batch_builder b(options, now_ms);
//   while (next(m) && b.add(m, number, size) == batch_builder::added) {}
//   queue->send("sensors_up", b.finish(), done);
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "proto/config.pb.h"
#include "rules/mapping.hpp"
#include "rules/queue/message_queue.hpp"
#include "rules/record.hpp"
#include "rules/spool.hpp"

namespace dunlin::rules {

// What the records are: messages of devices, or events of a status rule (topic: event type,
// payload: the event's JSON).
enum class record_kind : uint8_t { message, event };

struct batch_options {
  record_kind kind = record_kind::message;
  proto::Rule rule;
  message_queue::send_limits limits;
  std::string source;  // spool_state::source; begins the ID of each message
  former_sources former = {};

  const std::string& source_of(uint64_t number) const {
    const auto at = former.upper_bound(number);
    return at == former.end() ? source : at->second;
  }

  // Whether each message is sent alone, in the message group of its client.
  bool in_message_groups() const {
    return rule.order() == proto::Rule::DEVICE &&
           limits.order == message_queue::ordering::message_groups;
  }
  bool in_envelopes() const {
    return rule.format() == proto::Rule::ENVELOPE && kind == record_kind::message;
  }
};

class batch_builder {
 public:
  // Expiry intervals are counted from `now_ms`. The same messages with the same time give the same
  // batch.
  batch_builder(const batch_options& options, int64_t now_ms)
      : options_(options), now_ms_(now_ms) {}

  enum result {
    added,
    full,     // the message belongs into the next batch
    refused,  // the queue would never take the message: see reason()
  };
  // `number` names the message within its source; `size` is its record's.
  result add(const device_message& m, uint64_t number, size_t size);
  const std::string& reason() const { return reason_; }

  uint32_t count() const { return count_; }
  uint32_t omitted_properties() const { return omitted_; }  // see add_optional()
  std::vector<queue_message> finish();

 private:
  result add_message(const device_message& m, uint64_t number);
  result add_to_envelope(const device_message& m, uint64_t number, size_t size);
  result refuse(std::string reason);
  void open_envelope(const device_message& m);
  void close_envelope();

  const batch_options& options_;
  int64_t now_ms_;
  std::vector<queue_message> batch_;
  size_t bytes_ = 0;  // of the batch without the open envelope
  uint32_t count_ = 0, omitted_ = 0;
  std::string reason_;
  uint32_t in_envelope_ = 0;  // messages in the last of batch_, which is open
  uint64_t envelope_first_ = 0, envelope_last_ = 0;
  std::string envelope_client_;
};

}  // namespace dunlin::rules
