#include "broker/mqtt/control_characters.hpp"

#include <array>
#include <cstdio>

#include "base/utf8.hpp"
#include "broker/mqtt/properties.hpp"

namespace dunlin::mqtt {
namespace {

char32_t code_point(std::string_view sequence) {
  const auto byte = [sequence](size_t i) { return char32_t{static_cast<uint8_t>(sequence[i])}; };
  char32_t c = sequence.size() == 1 ? byte(0) : byte(0) & (0x7FU >> sequence.size());
  for (size_t i = 1; i < sequence.size(); ++i) c = c << 6 | (byte(i) & 0x3F);
  return c;
}

bool is_disallowed(char32_t c) {
  const bool is_noncharacter = (c >= 0xFDD0 && c <= 0xFDEF) || (c & 0xFFFE) == 0xFFFE;
  return c < 0x20 || (c >= 0x7F && c <= 0x9F) || is_noncharacter;
}

}  // namespace

std::optional<char32_t> search_control_character(std::string_view text) {
  if (forwards_control_characters.load(std::memory_order_relaxed)) return std::nullopt;
  while (!text.empty()) {
    const size_t length = utf8_sequence(text);
    if (length == 0) return U'\uFFFD';
    if (const char32_t c = code_point(text.substr(0, length)); is_disallowed(c)) return c;
    text.remove_prefix(length);
  }
  return std::nullopt;
}

message_ptr without_control_properties(const message& m) {
  if (!find_control_property(m.properties())) return {};
  const std::string kept = omit_control_properties(m.properties());
  message_ptr copy = message::make(
      std::string(m.v3_body()) + kept,
      {static_cast<uint32_t>(kept.size()), m.qos(), m.retain(), m.expires_ms(), m.stamp()});
  if (m.is_relabeled()) copy->set_relabeled(m.is_relabeled_p2p());
  return copy;
}

std::string character_name(char32_t c) {
  std::array<char, 16> name{};
  std::snprintf(name.data(), name.size(), "U+%04X", static_cast<unsigned>(c));
  return name.data();
}

}  // namespace dunlin::mqtt
