// Decodes the property block of a packet, and has what the parts of the decoder share. Private to
// the decoder.
//
//   if (fault bad = read_properties(r, packet_type::connack, p.props)) return *bad;
#pragma once

#include <optional>
#include <string_view>

#include "broker/mqtt/decode.hpp"
#include "broker/mqtt/packet.hpp"
#include "broker/mqtt/wire.hpp"

namespace dunlin::mqtt {

using fault = std::optional<malformed>;  // empty when nothing is wrong

// Reads the property length and the properties of any packet except PUBLISH.
fault read_properties(reader& r, packet_type type, properties& out);

// Reads the property length of any packet and returns the bytes of its properties.
fault read_block(reader& r, std::string_view& block);

// Decodes the properties of a PUBLISH or of a will.
fault parse_publish_block(std::string_view block, publish_properties& out);
fault parse_will_block(std::string_view block, publish_properties& out, uint32_t& delay_interval_s);

fault check_topic_name(std::string_view topic);

// Whether the remaining length has more bytes than it needs. MQTT 5 forbids that [MQTT-1.5.5-1].
inline bool overlong(const frame& f, version v) {
  return v == version::v5 &&
         f.size - f.body.size() != 1 + varint_size(static_cast<uint32_t>(f.body.size()));
}

// Checks the fixed header of any packet except PUBLISH: no overlong length, and no DUP flag after
// MQTT 3.1.
fault check_header(const frame& f, version v);

// Turns a parser, fault parse(T& out), into a decoder's result.
template <class T, class Parse>
decode_result<T> run(Parse parse) {
  decode_result<T> result;
  if (fault bad = parse(*std::get_if<T>(&result))) result = *bad;
  return result;
}

inline constexpr malformed bad_code{reason::protocol_error,
                                    "reason code not defined for this packet"};

inline malformed cut_short() {
  return {reason::malformed_packet,
          "a field extends past the end of the packet, or is not well-formed"};
}
inline malformed trailing() {
  return {reason::malformed_packet, "extra bytes after the last field"};
}
inline malformed no_packet_id() { return {reason::protocol_error, "packet identifier 0"}; }
inline malformed not_in_this_version() {
  return {reason::malformed_packet, "packet type not defined in this version"};
}

}  // namespace dunlin::mqtt
