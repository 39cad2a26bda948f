// Topic names and topic filters (MQTT 5.0 section 4.7; shared subscriptions 4.8.2).
//
//   matches("sensors/+/temperature", "sensors/7/temperature");  // true
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace dunlin::mqtt {

// Well-formed UTF-8 without U+0000 and surrogates [MQTT-1.5.4-1, -2].
bool valid_utf8(std::string_view s);

// A name to publish to: not empty, no wildcard, no U+0000 [MQTT-4.7.1-1, 4.7.3-1, -2]. The decoder
// has checked that it is UTF-8.
bool valid_topic_name(std::string_view topic);

// A filter: not empty, '#' only as the last level, '+' only as a whole level [MQTT-4.7.1-1, -2].
// After "$share/" it needs a group without '/', '+' and '#', and a filter [MQTT-4.8.2-1, -2].
bool valid_topic_filter(std::string_view filter);

bool has_wildcard(std::string_view filter);

struct shared_filter {
  std::string_view group;
  std::string_view filter;

  std::string text() const;  // "$share/group/filter"
};
// Splits "$share/group/filter". Empty when the filter is not a shared one.
std::optional<shared_filter> parse_shared(std::string_view filter);

// "a/#" matches "a" too. A wildcard in the first level does not match a topic that begins with '$'
// [MQTT-4.7.2-1].
bool matches(std::string_view filter, std::string_view topic);

// Mosquitto as a bridge reports whether it is connected on PREFIX + CLIENT_ID + "/state".
inline constexpr std::string_view gateway_prefix = "$SYS/broker/connection/";
// All of $SYS is, except for the state of this client.
bool is_reserved_for_server(std::string_view topic, std::string_view client_id);

// "a/b" of "a/b/c". All topics and filters with the same first two levels belong to the same shard.
inline std::string_view first_two_levels(std::string_view topic) {
  const size_t slash = topic.find('/');
  if (slash == std::string_view::npos) return topic;
  return topic.substr(0, topic.find('/', slash + 1));
}

}  // namespace dunlin::mqtt
