// A message queue inside the node, on the disk, for installations without RocketMQ. Backends use it
// over the node's HTTP API. docs/develop/embedded-queue.md explains it to them.
//
// Used by the node when no rocketmq.endpoint is configured, and by tests.
//
//   auto q = open_embedded_queue({.path = "data/queue"});
//   (*q)->send("reports", {{.body = "x"}}, [](queue_result r) { std::cout << r.error; });
//   (*q)->receive({.topic = "reports", .group = "backend"},
//                 [](received r) { std::cout << r.messages.size(); });
//
// A topic or consumer group exists from its first use on. Every group gets every message that is
// kept, from the oldest on. A message that is not acknowledged in time is delivered again, so each
// group gets it at least once. A restart forgets how often a message was delivered.
//
// A topic that is full makes room by removing what every group has acknowledged. A group counts
// from its first acknowledgement on; while there is none, a full topic takes no more.
#pragma once

#include <absl/status/statusor.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "proto/config.pb.h"
#include "rules/queue/message_queue.hpp"
#include "rules/queue/topic_status.hpp"

namespace dunlin::rules {

struct embedded_queue_options {
  std::string path;
  proto::EmbeddedQueue limits = {};
  proto::Store sync = {};  // when a message reaches the disk
};

class embedded_queue : public message_queue {
 public:
  // Answers with all topics, by name.
  virtual void describe(std::function<void(std::vector<topic_status>)> done) = 0;
  // Reads up to `max` messages, skipping the `offset` oldest, and changes nothing. NOT_FOUND: there
  // is no such topic.
  virtual void peek(const std::string& topic, uint64_t offset, size_t max,
                    std::function<void(absl::StatusOr<std::vector<queue_message>>)> done) = 0;
  // Answers false when there is no such group. A consumer that goes on makes a new one.
  virtual void remove_group(const std::string& topic, const std::string& group,
                            std::function<void(bool)> done) = 0;
  // Removes all messages of a topic; with `remove`, also the topic and its consumer groups. Answers
  // how many messages it had, or NOT_FOUND.
  virtual void purge(const std::string& topic, bool remove,
                     std::function<void(absl::StatusOr<uint64_t>)> done) = 0;
};

// Damaged files cost only the messages that cannot be read. An error names the path and what to do.
absl::StatusOr<std::shared_ptr<embedded_queue>> open_embedded_queue(
    const embedded_queue_options& options);

}  // namespace dunlin::rules
