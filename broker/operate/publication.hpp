// A message that a backend gives to the node by the API, and what became of it. The node publishes
// it as an inbound rule does.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace dunlin::operate {

struct publication {
  std::string topic, payload;
  uint8_t qos = 1;
  std::optional<uint32_t> expiry_s = {};
  std::string content_type = {};  // empty: none
  std::vector<std::pair<std::string, std::string>> user_properties = {};
  bool retain = false;
  std::string response_topic = {};  // empty: none
  std::optional<std::string> correlation_data = {};
  std::string id = {};
};

enum class published : uint8_t {
  received,     // a receiver has it, or its session keeps it
  dropped,      // every receiver has dropped it, and repeating would not help
  no_receiver,  // nobody subscribes to its topic
  refused,      // the node cannot store it now, or the message is not valid
  no_answer     // not in time
};

}  // namespace dunlin::operate
