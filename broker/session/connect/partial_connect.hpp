// The beginning of a CONNECT that is too long for the node to read: enough to answer and to log it.
//
//   if (bytes[0] == partial_connect::first_byte) log(partial_connect(bytes).client_id);
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "broker/mqtt/decode.hpp"

namespace dunlin {

struct partial_connect {
  static constexpr uint8_t first_byte = 0x10;

  explicit partial_connect(std::string_view bytes) {
    std::string_view rest = bytes.substr(1);
    skip_number(rest);  // the length of the packet
    ver = mqtt::connect_version({mqtt::packet_type::connect, 0, rest, rest.size()});
    take_text(rest);                                       // the name of the protocol
    rest.remove_prefix(std::min<size_t>(4, rest.size()));  // level, flags, keep-alive
    const size_t properties = ver == mqtt::version::v5 ? skip_number(rest) : 0;
    rest.remove_prefix(std::min(properties, rest.size()));
    client_id = take_text(rest);
  }

  mqtt::version ver = mqtt::version::v311;
  std::string_view client_id = {};  // empty: it is not among the bytes

 private:
  static size_t skip_number(std::string_view& rest) {
    size_t n = 0;
    for (int shift = 0; !rest.empty() && shift < 28; shift += 7) {
      const auto byte = static_cast<uint8_t>(rest[0]);
      rest.remove_prefix(1);
      n |= static_cast<size_t>(byte & 0x7F) << shift;
      if (byte < 0x80) break;
    }
    return n;
  }
  static std::string_view take_text(std::string_view& rest) {
    if (rest.size() < 2) return rest = {};
    const size_t size = static_cast<uint8_t>(rest[0]) * 256u + static_cast<uint8_t>(rest[1]);
    if (rest.size() < 2 + size) return rest = {};
    const std::string_view text = rest.substr(2, size);
    rest.remove_prefix(2 + size);
    return text;
  }
};

}  // namespace dunlin
