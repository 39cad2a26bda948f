// What an inbound rule does with each delivery: gives it to the broker, acknowledges it, gives it
// back to the queue or keeps it as a dead letter. Pure.
//
// Used by the inbound actor and by tests.
//
//   sorted_batch b = sort_out(received.messages, rule, now_ms);
//   // b.inject goes to the broker, which answers with one result for each message.
//   verdict v = judge(b.injected, results, rule, now_ms);
//
// The rule acknowledges a delivery in four cases, and never earlier: a receiver has the
// message, and each other one has it or has counted it as dropped; the message has expired; no
// device takes it and the rule says unroutable: ack; or it is on the disk as a dead letter.
// If it needs a receipt, that is stored first, or has failed inbound_attempts_max times.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proto/config.pb.h"
#include "rules/command_sink.hpp"
#include "rules/interfaces.hpp"
#include "rules/queue/message_queue.hpp"
#include "rules/spool.hpp"

namespace dunlin::rules {

// If the node cannot store a message so many times, it is a dead letter. (RocketMQ itself gives up
// after 17.)
inline constexpr uint32_t inbound_attempts_max = 16;

// Marks the dead letter of a body that could not be decompressed, or a retry would publish the
// compressed bytes. A bridge, whose rule has no `topic`, keeps only what a retry may publish.
inline constexpr std::string_view unreadable_property = "dunlinUnreadable";

struct dead_delivery {
  queue_message message;
  dead_letter letter;
  std::optional<failed_command> receipt = {};  // that is still to be sent
};

// The deliveries that end without a receiver.
struct undelivered {
  std::vector<failed_command> receipts;  // of the discarded ones
  std::vector<queue_message> discarded;  // to be acknowledged once the receipts are stored
  std::vector<dead_delivery> dead;       // the same, and once the letters are on disk
  uint64_t expired = 0;                  // of the discarded ones

  void discard(std::optional<failed_command> receipt, queue_message m);
  void add_expired(queue_message m, const proto::Rule& r);
  void add_dead(std::optional<failed_command> receipt, queue_message m, const proto::Rule& r,
                std::string reason, int64_t now_ms);

  // Those to send now. A message without room among the dead letters returns to the queue, so it
  // has a receipt only at its first delivery, and before the queue gives up on it.
  std::vector<failed_command> take_receipts(dead_letter_count kept, const proto::Rule& r);
  // For when the receipts were not stored. What the queue may not deliver again stays, as a dead
  // letter.
  std::vector<queue_message> take_returning(const proto::Rule& r, int64_t now_ms);
};

// Makes queue_message::unreadable and unreadable_property agree.
void check_body(queue_message& m, const proto::Rule& r);

struct sorted_batch {
  std::vector<inbound_message> inject;
  std::vector<queue_message> injected;  // their deliveries, in the same order
  undelivered failed;
};
sorted_batch sort_out(std::vector<queue_message> messages, const proto::Rule& r, int64_t now_ms);

struct nack_delivery {
  queue_message message;
  std::chrono::milliseconds delay;
};
struct verdict {
  std::vector<queue_message> ack;
  std::vector<nack_delivery> nack;
  undelivered failed;
  uint64_t met = 0, no_receiver = 0;
  uint64_t refused = 0;  // by the node, or by any receiver
};
verdict judge(std::vector<queue_message> injected, const std::vector<injection>& results,
              const proto::Rule& r, int64_t now_ms);

// For when the broker did not answer: the queue delivers all of them again.
std::vector<nack_delivery> give_back(std::vector<queue_message> injected, const proto::Rule& r);

}  // namespace dunlin::rules
