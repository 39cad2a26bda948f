// A message_queue on a real RocketMQ 5, over its proxy's gRPC protocol.
//
// Used by the node when rocketmq.endpoint is configured, and by tests.
//
//   proto::Rocketmq options;
//   options.set_endpoint("127.0.0.1:8081");
//   auto queue = make_rocketmq_queue(options);
//   queue->send("sensors_up", std::move(batch), [](queue_result r) { std::cout << r.error; });
//
// One connection and one thread for all calls of all rules; `done` runs on that thread. It
// reconnects by itself: while the server is away calls end at once with outcome::retry. close()
// must not be called from `done`; a call after close() ends with outcome::retry on the caller's
// thread.
#pragma once

#include <memory>

#include "proto/config.pb.h"
#include "rules/queue/message_queue.hpp"

namespace dunlin::rules {

std::shared_ptr<message_queue> make_rocketmq_queue(const proto::Rocketmq& options);

// Asks for the routes of the topics. Returns what failed, or an empty text. Blocks.
std::string test_rocketmq(const proto::Rocketmq& options, const std::vector<std::string>& topics);

}  // namespace dunlin::rules
