// Messages in the form in which a RocketMQ broker takes and returns them. Pure.
//
//   frame request = send_request({"reports", "broker-a", 3}, {&first, &second}, now_ms);
//   for (auto& stored : *parse_pulled(response.body)) deliver(unpack(std::move(stored)));
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "rules/queue/message_queue.hpp"
#include "rules/remoting/frame.hpp"

namespace dunlin::rules::remoting {

struct send_target {
  std::string_view producer_group, topic, broker;
  int32_t queue = 0;
};

// The messages must have passed refusal(), which excludes the separators of properties.
frame send_request(const send_target& to, std::span<const queue_message* const> messages,
                   int64_t now_ms);

struct pulled_message {
  int64_t offset = 0, stored_ms = 0;
  bool compressed = false;
  queue_message message = {};
  int64_t log_offset = 0;           // in the broker's commit log
  std::string original_topic = {};  // of a message in a retry topic
  uint32_t redeliveries = 0;
};

// The body of the response to a pull. Nothing if it is malformed. `broker` becomes part of the ID
// of a message whose producer gave it none.
std::optional<std::vector<pulled_message>> parse_pulled(std::string_view body,
                                                        std::string_view broker = {});

// Decompresses the body, or sets queue_message::unreadable.
queue_message unpack(pulled_message pulled);

}  // namespace dunlin::rules::remoting
