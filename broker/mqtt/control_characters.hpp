// Characters for which a receiver may close its connection (MQTT 5.0 sections 1.5.4 and 5.4.9):
// U+0000 to U+001F, U+007F to U+009F, and the noncharacters. Many libraries do, again after each
// reconnect. So no MQTT receiver gets one in a topic or a property.
//
//   find_control_character("meters/7\r");  // U+000D
#pragma once

#include <atomic>
#include <optional>
#include <string>
#include <string_view>

#include "broker/mqtt/ascii.hpp"
#include "broker/mqtt/message.hpp"

namespace dunlin::mqtt {

// mqtt.forward_control_characters. While it is set, these functions find nothing.
inline std::atomic<bool> forwards_control_characters{false};

std::optional<char32_t> search_control_character(std::string_view text);
// Bytes that are not UTF-8 count as U+FFFD.
inline std::optional<char32_t> find_control_character(std::string_view text) {
  if (ascii_text(text)) [[likely]]
    return std::nullopt;
  return search_control_character(text);
}

// Null: all its properties may be forwarded.
message_ptr without_control_properties(const message& m);

// "U+000D"
std::string character_name(char32_t c);

}  // namespace dunlin::mqtt
