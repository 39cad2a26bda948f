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
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "proto/config.pb.h"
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
};

dead_delivery as_dead_letter(queue_message m, const proto::Rule& r, std::string reason,
                             int64_t now_ms);

struct sorted_batch {
  std::vector<inbound_message> inject;
  std::vector<queue_message> injected;  // their deliveries, in the same order
  std::vector<queue_message> expired;   // to be acknowledged
  std::vector<dead_delivery> dead;      // to be acknowledged once the letters are on disk
};
sorted_batch sort_out(std::vector<queue_message> messages, const proto::Rule& r, int64_t now_ms);

struct nack_delivery {
  queue_message message;
  std::chrono::milliseconds delay;
};
struct verdict {
  std::vector<queue_message> ack;
  std::vector<nack_delivery> nack;
  std::vector<dead_delivery> dead;
  uint64_t met = 0, no_receiver = 0;
  uint64_t refused = 0;  // by the node, or by any receiver
};
verdict judge(std::vector<queue_message> injected, const std::vector<injection>& results,
              const proto::Rule& r, int64_t now_ms);

// For when the broker did not answer: the queue delivers all of them again.
std::vector<nack_delivery> give_back(std::vector<queue_message> injected, const proto::Rule& r);

}  // namespace dunlin::rules
