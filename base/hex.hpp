// Decodes hexadecimal digits, which the caller has validated.
#pragma once

#include <charconv>
#include <cstdint>
#include <string>
#include <string_view>

namespace dunlin {

// Debian 13's Abseil deprecates the only form of HexStringToBytes that Debian 12's has.
inline std::string from_hex(std::string_view digits) {
  std::string bytes;
  for (; digits.size() >= 2; digits.remove_prefix(2)) {
    uint8_t byte = 0;
    std::from_chars(digits.data(), digits.data() + 2, byte, 16);
    bytes.push_back(static_cast<char>(byte));
  }
  return bytes;
}

}  // namespace dunlin
