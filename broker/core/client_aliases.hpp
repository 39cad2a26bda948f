// The topic aliases that a client has set on its connection (MQTT 5.0 section 3.3.2.3.4). (For
// those towards the client see alias_table.hpp.)
//
//   client_aliases a;
//   if (const auto fault = a.resolve(publish, aliases_max, bytes_max)) disconnect(fault->code,
//   fault->why);
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "broker/mqtt/decode.hpp"

namespace dunlin::core {

class client_aliases {
 public:
  // Remembers the alias of a PUBLISH that has a topic, and gives the topic to one that has none.
  // The topic is then a view of the text kept here. `bytes_max` bounds the topics of all aliases
  // together.
  std::optional<mqtt::malformed> resolve(mqtt::publish& p, uint16_t alias_max, size_t bytes_max) {
    const uint16_t alias = *p.props.topic_alias;
    if (alias == 0 || alias > alias_max)
      return mqtt::malformed{mqtt::reason::topic_alias_invalid,
                             "topic alias 0 or above the maximum"};
    if (p.topic.empty()) {
      if (alias > topics_.size() || topics_[alias - 1].empty())
        return mqtt::malformed{mqtt::reason::protocol_error, "a topic alias that was not set"};
      p.topic = topics_[alias - 1];
      return {};
    }
    if (alias > topics_.size()) topics_.resize(alias);
    std::string& kept = topics_[alias - 1];
    if (kept == p.topic) return {};
    bytes_ += p.topic.size() - kept.size();
    if (bytes_ > bytes_max)
      return mqtt::malformed{mqtt::reason::quota_exceeded,
                             "topics of aliases over limits.topic_alias_bytes_max"};
    kept = std::string(p.topic);  // not assigned: that would keep the room of a longer topic
    return {};
  }

 private:
  std::vector<std::string> topics_;  // by alias - 1
  size_t bytes_ = 0;                 // of the topics
};

}  // namespace dunlin::core
