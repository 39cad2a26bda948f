// Device messages as messages of the message queue, and back, with the product's property names.
// Pure.
//
// Used by outbound rules (to_queue) and inbound rules (from_queue). Payloads stay as they are.
//
//   queue_message out;
//   if (auto fault = to_queue(message, now_ms, out)) std::cout << fault->reason << '\n';
//
// To the queue:
// * body: the payload
// * tag: MQTT_COMMON
// * key: the publisher's client ID, so that a console's search by key finds a device's messages;
//   no key when the ID has a space or is empty
// * topic, mqttSecondTopic: the whole topic; its levels from the second on, with a leading slash
// * clientId, qoslevel: the publisher's client ID; 0, 1 or 2
// * mqtt5UserProperty: [{"key":"k","value":"v"},...], at most 8 KB
// * mqtt5MsgExpireInterval: seconds left, at most 65535
// * mqtt5ContentType
// * mqttRetain ("true"), mqtt5ResponseTopic, mqtt5CorrelationData (base64): see add_optional()
// * message group, with order: device: the client ID
//
// From the queue: mqttSecondTopic (with or without the leading slash; without the property: the
// parent topic itself), mqttRealTopic, qoslevel (default 1), mqttRetain and the mqtt5 properties.
// The tag and other properties are ignored.
//
// The queue would never take a message with a control character in a property or with more than
// 16,384 bytes of properties. Such a message is refused here, with the reason, and the rule keeps
// it as a dead letter.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "rules/interfaces.hpp"
#include "rules/queue/message_queue.hpp"
#include "rules/record.hpp"

namespace dunlin::rules {

inline constexpr std::string_view outbound_tag = "MQTT_COMMON";
inline constexpr std::string_view envelope_tag = "MQTT_ENVELOPE";
inline constexpr std::string_view envelope_format = "envelope/1";

inline constexpr size_t user_property_json_max = 8 * 1024;  // bytes
// Names, values, tag and keys of one queue message.
inline constexpr size_t properties_bytes_max = 16 * 1024;
inline constexpr uint32_t queue_expiry_max_s = 65535;  // replaces longer ones

// Why a message cannot be mapped, for the dead letter.
struct unmappable {
  std::string reason;
};

// The seconds until a device message expires; 0 when it has expired; nothing when it never expires.
std::optional<uint32_t> expiry_left(std::optional<uint32_t> expiry_s, int64_t born_ms,
                                    int64_t now_ms);
bool expired(std::optional<uint32_t> expiry_s, int64_t born_ms, int64_t now_ms);

// Fills body, tag, keys, properties and born_ms.
std::optional<unmappable> to_queue(const device_message& m, int64_t now_ms, queue_message& out);

// After to_queue(): adds the retain flag, Response Topic and Correlation Data, each if it is set.
// A property that would break RocketMQ's limits is omitted and does not make a dead letter.
// Returns how many were omitted.
uint32_t add_optional(const device_message& m, queue_message& out);

// "/b/c" of "a/b/c"; empty for a topic with one level.
std::string_view second_topic(std::string_view topic);

// The client ID; messages without one share a group.
inline std::string message_group_of(std::string_view client_id) {
  return std::string(client_id.empty() ? "anonymous" : client_id);
}

// What the receivers get, or why there is none. `parent` is the rule's MQTT topic. A bridge has
// none, and gives the whole topic in the property `topic`.
std::variant<inbound_message, unmappable> from_queue(queue_message m, std::string_view parent,
                                                     int64_t now_ms);
// Only its topic, which may be invalid.
std::string topic_from_queue(const queue_message& m, std::string_view parent);

// Whether the message is older than its mqtt5MsgExpireInterval.
bool expired(const queue_message& m, int64_t now_ms);

}  // namespace dunlin::rules
