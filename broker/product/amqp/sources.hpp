// Which queue a backend reads when it consumes a topic, or the status of a group of clients: that
// of the rule that fills it.
//
// Put in force with the rules at each reload; read by consumers on all reactors.
//
//   if (auto from = sources.find("sensors", "")) from->queue->receive(...);
//   if (auto from = sources.find("STATUS", "GID_lamps")) ...
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "proto/config.pb.h"
#include "rules/queue/message_queue.hpp"

namespace dunlin::amqp {

inline constexpr std::string_view status_queue = "STATUS";
inline constexpr std::string_view consumer_group = "server-sdk";

struct source {
  std::shared_ptr<rules::message_queue> queue;
  std::string topic;          // of that queue
  bool needs_renewal = true;  // the queue redelivers a message that is held for too long
};
using source_ptr = std::shared_ptr<const source>;

class sources {
 public:
  using rule_list = google::protobuf::RepeatedPtrField<proto::Rule>;
  using queue_ptr = std::shared_ptr<rules::message_queue>;
  using queues_by_topic = std::map<std::string, queue_ptr>;

  // `queue` serves the topics that are not in `receivers`. A receiver takes its topic's partitions
  // away from other nodes, so it is released when the last reference to its source ends.
  void put(rule_list rules, queue_ptr queue, const queues_by_topic& receivers);
  // `group` is for status_queue; empty: all clients. Null: no rule fills such a queue, or rules for
  // other topics or groups fill it too, whose messages the backend would read and remove.
  source_ptr find(std::string_view name, std::string_view group) const;

 private:
  struct receiver;
  source_ptr source_of(const std::string& topic) const;

  mutable std::mutex mutex_;
  rule_list rules_;
  queue_ptr queue_;
  std::map<std::string, std::shared_ptr<receiver>> receivers_;
};

}  // namespace dunlin::amqp
