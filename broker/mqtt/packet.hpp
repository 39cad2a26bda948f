// Every control packet of MQTT 3.1, 3.1.1 and 5.0 as a plain struct (section 3 of each standard).
//
// Used by decode.hpp, encode.hpp, sessions, the load tool and tests. Packets hold views: a decoded
// one is valid only as long as the bytes that it was decoded from.
//
//   publish p;  p.topic = "a/b";  p.payload = "hi";  encode(p, version::v5, out);
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <variant>
#include <vector>

#include "broker/mqtt/reason.hpp"

namespace dunlin::mqtt {

enum class version : uint8_t { v31 = 3, v311 = 4, v5 = 5 };
constexpr const char* to_string(version v) {
  return v == version::v5 ? "5.0" : v == version::v31 ? "3.1" : "3.1.1";
}

enum class packet_type : uint8_t {
  connect = 1,
  connack,
  publish,
  puback,
  pubrec,
  pubrel,
  pubcomp,
  subscribe,
  suback,
  unsubscribe,
  unsuback,
  pingreq,
  pingresp,
  disconnect,
  auth
};

struct user_property {
  std::string_view key{}, value{};
  bool operator==(const user_property&) const = default;
};

// The properties of every packet except PUBLISH (MQTT 5.0 section 2.2.2). The decoder refuses a
// property that is repeated or does not belong to the packet, as the specification says.
struct properties {
  std::optional<uint32_t> session_expiry_interval{};         // 0x11, s
  std::optional<std::string_view> assigned_client_id{};      // 0x12
  std::optional<uint16_t> server_keep_alive{};               // 0x13, s
  std::optional<std::string_view> authentication_method{};   // 0x15
  std::optional<std::string_view> authentication_data{};     // 0x16
  std::optional<bool> request_problem_information{};         // 0x17
  std::optional<bool> request_response_information{};        // 0x19
  std::optional<std::string_view> response_information{};    // 0x1A
  std::optional<std::string_view> server_reference{};        // 0x1C
  std::optional<std::string_view> reason_string{};           // 0x1F
  std::optional<uint16_t> receive_maximum{};                 // 0x21
  std::optional<uint16_t> topic_alias_maximum{};             // 0x22
  std::optional<uint8_t> maximum_qos{};                      // 0x24
  std::optional<bool> retain_available{};                    // 0x25
  std::optional<uint32_t> maximum_packet_size{};             // 0x27, bytes
  std::optional<bool> wildcard_subscription_available{};     // 0x28
  std::optional<bool> subscription_identifiers_available{};  // 0x29
  std::optional<bool> shared_subscription_available{};       // 0x2A
  std::optional<uint32_t> subscription_identifier{};         // 0x0B (SUBSCRIBE)
  std::vector<user_property> user_properties{};              // 0x26, in order
  bool operator==(const properties&) const = default;
};

// The properties of a PUBLISH or a will, without a container, so that they cost little to make.
//
// `forwarded` has those that the broker passes on to subscribers, still encoded and in the order in
// which they came: payload format, content type, response topic, correlation data and user
// properties. The members marked "in forwarded" repeat some of them for reading; the encoder writes
// `forwarded` instead.
//
// In a decoded packet `forwarded` reaches from the first of these properties to the last. If
// another property lies in between, forwarded_needs_filter is set. forwarded_size() and
// copy_forwarded() (properties.hpp) leave the other properties out, so use them to keep a copy.
struct publish_properties {
  std::string_view forwarded{};         // encoded properties without the length in front
  bool forwarded_needs_filter = false;  // contains other properties too, see above
  std::optional<uint32_t> message_expiry_interval{};   // 0x02, s
  std::optional<uint16_t> topic_alias{};               // 0x23
  std::optional<std::string_view> content_type{};      // 0x03, in forwarded
  std::optional<std::string_view> response_topic{};    // 0x08, in forwarded
  std::optional<std::string_view> correlation_data{};  // 0x09, in forwarded
  bool payload_is_utf8 = false;                        // 0x01, in forwarded
  bool has_user_properties = false;                    // 0x26, in forwarded
  // The decoder has seen a text that is not printable ASCII. It is no part of the value.
  struct hint {
    bool is_set = false;
    bool operator==(const hint&) const { return true; }
  } has_other_characters{};
  // 0x0B: encoded identifiers (0x0B and a varint for each), empty when there is none. Only a server
  // may send them: the decoder accepts them, and the session refuses them from a client
  // [MQTT-3.3.4-6]. Other properties may lie in between; for_each_subscription_identifier and the
  // encoder skip them.
  std::string_view subscription_identifiers{};
  bool operator==(const publish_properties&) const = default;
};

struct will_message {
  std::string_view topic{}, payload{};
  uint8_t qos = 0;
  bool retain = false;
  uint32_t delay_interval_s = 0;  // 0x18
  publish_properties props{};
  bool operator==(const will_message&) const = default;
};

struct connect {
  version ver = version::v311;
  bool clean_start = true;  // clean session in 3.x
  uint16_t keep_alive_s = 0;
  std::string_view client_id{};
  std::optional<will_message> will{};
  std::optional<std::string_view> user_name{};
  std::optional<std::string_view> password{};
  properties props{};
  bool bridge = false;  // protocol level with bit 7 set (Mosquitto's bridges)
  bool operator==(const connect&) const = default;
};

struct connack {
  bool session_present = false;
  reason code = reason::success;  // a 3.x return code is mapped to the nearest reason code
  properties props{};
  bool operator==(const connack&) const = default;
};

struct publish {
  std::string_view topic{};
  std::string_view payload{};
  uint16_t packet_id = 0;  // 0 with QoS 0
  uint8_t qos = 0;
  bool dup = false;
  bool retain = false;
  publish_properties props{};
  bool operator==(const publish&) const = default;
};

// PUBACK, PUBREC, PUBREL and PUBCOMP.
struct ack {
  packet_type type = packet_type::puback;
  uint16_t packet_id = 0;
  reason code = reason::success;
  std::string_view reason_string{};              // empty: none
  std::vector<user_property> user_properties{};  // in order
  bool operator==(const ack&) const = default;
};

struct subscription_options {
  uint8_t qos = 0;
  bool no_local = false;
  bool retain_as_published = false;
  uint8_t retain_handling = 0;  // 0: send, 1: send if new, 2: do not
  bool operator==(const subscription_options&) const = default;
};

struct subscribe_entry {
  std::string_view filter{};
  subscription_options options{};
  bool operator==(const subscribe_entry&) const = default;
};

struct subscribe {
  uint16_t packet_id = 0;
  std::vector<subscribe_entry> entries{};
  properties props{};
  bool operator==(const subscribe&) const = default;
};

struct suback {
  uint16_t packet_id = 0;
  std::vector<reason> codes{};
  properties props{};
  bool operator==(const suback&) const = default;
};

struct unsubscribe {
  uint16_t packet_id = 0;
  std::vector<std::string_view> filters{};
  properties props{};
  bool operator==(const unsubscribe&) const = default;
};

struct unsuback {
  uint16_t packet_id = 0;
  std::vector<reason> codes{};  // not on the wire in 3.x
  properties props{};
  bool operator==(const unsuback&) const = default;
};

struct pingreq {
  bool operator==(const pingreq&) const = default;
};
struct pingresp {
  bool operator==(const pingresp&) const = default;
};

struct disconnect {
  reason code = reason::success;
  properties props{};
  bool operator==(const disconnect&) const = default;
};

struct auth {
  reason code = reason::success;
  properties props{};
  bool operator==(const auth&) const = default;
};

using packet = std::variant<connect, connack, publish, ack, subscribe, suback, unsubscribe,
                            unsuback, pingreq, pingresp, disconnect, auth>;

}  // namespace dunlin::mqtt
