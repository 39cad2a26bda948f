// The user property `dunlinMessageId: ID@UNIX_MS` of a message that history has selected or
// OpenTelemetry has sampled. It is the first property, so that other messages need no search.
//
//   if (has_message_id(m.properties())) record(message_id_of(m.properties()).id);
#pragma once

#include <charconv>
#include <cstdint>
#include <string_view>

namespace dunlin::mqtt {

inline constexpr std::string_view encoded_message_id_key{"\046\000\017dunlinMessageId", 18};
inline constexpr std::string_view message_id_key = encoded_message_id_key.substr(3);

struct message_id {
  std::string_view id;
  int64_t published_ms = 0;  // since the epoch
};

inline bool has_message_id(std::string_view properties) {
  return properties.size() >= encoded_message_id_key.size() + 2 &&
         properties.starts_with(encoded_message_id_key);
}

// Needs has_message_id().
inline message_id message_id_of(std::string_view properties) {
  std::string_view value = properties.substr(encoded_message_id_key.size());
  value =
      value.substr(2, size_t{static_cast<uint8_t>(value[0])} << 8 | static_cast<uint8_t>(value[1]));
  message_id m{value.substr(0, value.rfind('@'))};
  if (m.id.size() < value.size())
    std::from_chars(value.data() + m.id.size() + 1, value.data() + value.size(), m.published_ms);
  return m;
}

}  // namespace dunlin::mqtt
