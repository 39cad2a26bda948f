// Which queue a backend reads when it consumes a topic, or the status of a group of clients: that
// of the rule that fills it.
//
// Put in force with the rules at each reload; read by consumers on all reactors.
//
//   if (auto from = sources.find("sensors", "")) from->queue->receive(...);
//   if (auto from = sources.find("STATUS", "GID_lamps")) ...
#pragma once

#include <algorithm>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

#include "proto/config.pb.h"
#include "rules/queue/message_queue.hpp"

namespace dunlin::amqp {

inline constexpr std::string_view status_queue = "STATUS";
inline constexpr std::string_view consumer_group = "server-sdk";

struct source {
  std::shared_ptr<rules::message_queue> queue;
  std::string topic;  // of that queue
};
using source_ptr = std::shared_ptr<const source>;

class sources {
 public:
  using rule_list = google::protobuf::RepeatedPtrField<proto::Rule>;

  void put(rule_list rules, std::shared_ptr<rules::message_queue> queue) {
    const std::lock_guard lock(mutex_);
    rules_ = std::move(rules);
    queue_ = std::move(queue);
  }
  // `group` is for status_queue. Null: no rule fills such a queue, or rules for other topics or
  // groups fill it too, whose messages the backend would read and remove.
  source_ptr find(std::string_view name, std::string_view group) const {
    if (name.empty() || (name == status_queue && group.empty())) return {};
    const auto is_wanted = [&](const proto::Rule& r) {
      return name == status_queue ? r.type() == proto::Rule::STATUS && r.group() == group
                                  : r.type() == proto::Rule::OUTBOUND && r.topic() == name &&
                                        r.format() == proto::Rule::MESSAGE;
    };
    const std::lock_guard lock(mutex_);
    for (const auto& r : rules_)
      if (is_wanted(r) && std::ranges::none_of(rules_, [&](const proto::Rule& o) {
            return o.type() != proto::Rule::INBOUND && o.queue() == r.queue() && !is_wanted(o);
          }))
        return std::make_shared<const source>(source{queue_, r.queue()});
    return {};
  }

 private:
  mutable std::mutex mutex_;
  rule_list rules_;
  std::shared_ptr<rules::message_queue> queue_;
};

}  // namespace dunlin::amqp
