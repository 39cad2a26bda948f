// What the answer of a RocketMQ server means for the sender, and a text about it for the operator.
// Pure.
//
// Used by rocketmq_queue and its consumers.
//
//   queue_result r = classify(40402, "No topic route info", {"send", "sensors_up", {}});
//   // r.what == outcome::misconfigured
#pragma once

#include <optional>
#include <string_view>

#include "rules/queue/message_queue.hpp"

namespace dunlin::rules {

struct rocketmq_call {
  std::string_view what;  // send, receive, ack, nack
  std::string_view topic;
  std::string_view group;  // empty: a producer's call
};

inline constexpr int rocketmq_ok = 20000;
inline constexpr int rocketmq_nothing_new = 40401;  // a long poll that ended without a message
inline constexpr int rocketmq_multiple = 30000;     // each entry has its own code
inline constexpr std::string_view unreplicated_text =
    "the broker has not flushed or replicated the messages";

// For an answer of the server.
queue_result classify(int code, std::string_view text, const rocketmq_call& call);

// Applies rocketmq.accept_unreplicated to the result of a send, in either protocol.
queue_result judge_unreplicated(queue_result sent, bool is_accepted);

// For a call that ended without an answer. The server may have carried it out or not.
queue_result classify_transport(int grpc_code, std::string_view text, std::string_view endpoint);

// For a consumer's stream that the server has ended. Empty: the text names no known cause.
std::optional<queue_result> classify_stream_end(std::string_view text, std::string_view group);

// Whether the server does not know the consumer's settings (any more): send them again.
bool settings_missing(int code, std::string_view text);

}  // namespace dunlin::rules
