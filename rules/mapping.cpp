#include "rules/mapping.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/control_characters.hpp"
#include "base/crypto.hpp"
#include "base/utf8.hpp"
#include "rules/json_text.hpp"
#include "rules/trace_context.hpp"

namespace dunlin::rules {
namespace {

std::optional<unmappable> control_in(std::string_view property) {
  return unmappable{"control character in " + std::string(property) +
                    ": the message queue refuses it (format: envelope carries it)"};
}

template <class T>
std::optional<T> parse_number(std::string_view text) {
  T value{};
  auto [end, fault] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (fault != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  return value;
}

const std::string* find(const queue_message& m, std::string_view name) {
  auto at = std::ranges::find(m.properties, name, &property::first);
  return at == m.properties.end() ? nullptr : &at->second;
}

constexpr size_t mqtt_field_bytes_max = 65535;

// What an MQTT packet can carry as a string [MQTT-1.5.4-1, -2].
bool is_mqtt_string(std::string_view text) {
  return text.size() <= mqtt_field_bytes_max && text.find('\0') == std::string_view::npos &&
         utf8_valid(text);
}

// A topic name: not empty, no wildcard, no NUL.
bool is_topic_name(std::string_view topic) {
  return !topic.empty() && is_mqtt_string(topic) &&
         topic.find_first_of("+#") == std::string_view::npos;
}

size_t properties_bytes(const queue_message& m) {
  size_t bytes = m.tag.size();
  for (const auto& key : m.keys) bytes += key.size();
  for (const auto& [name, value] : m.properties) bytes += name.size() + value.size();
  return bytes;
}

std::optional<unmappable> read_optional(const queue_message& m, inbound_message& out) {
  if (const auto* retain = find(m, "mqttRetain"); retain && !retain->empty()) {
    if (*retain != "true" && *retain != "false")
      return unmappable{"mqttRetain is not true or false: \"" + *retain + "\""};
    out.retain = *retain == "true";
    if (out.retain && !out.shown_topic.empty())
      return unmappable{"mqttRetain cannot be combined with mqttRealTopic"};
  }
  if (const auto* topic = find(m, "mqtt5ResponseTopic"); topic && !topic->empty()) {
    if (!is_topic_name(*topic))
      return unmappable{"mqtt5ResponseTopic is not a topic name: \"" + *topic + "\""};
    out.response_topic = *topic;
  }
  if (const auto* data = find(m, "mqtt5CorrelationData")) {
    out.correlation_data = data->empty() ? std::string() : crypto::from_base64(*data);
    if (!out.correlation_data || out.correlation_data->size() > mqtt_field_bytes_max)
      return unmappable{"mqtt5CorrelationData is not base64 of at most 65535 bytes"};
  }
  return std::nullopt;
}

std::optional<unmappable> check_strings(const inbound_message& m) {
  if (!is_mqtt_string(m.content_type))
    return unmappable{"mqtt5ContentType is not a valid MQTT string"};
  for (const auto& [key, value] : m.user_properties)
    if (!is_mqtt_string(key) || !is_mqtt_string(value))
      return unmappable{"mqtt5UserProperty has a key or value that is not a valid MQTT string"};
  return std::nullopt;
}

}  // namespace

std::string_view second_topic(std::string_view topic) {
  auto slash = topic.find('/');
  return slash == std::string_view::npos ? std::string_view{} : topic.substr(slash);
}

std::optional<uint32_t> expiry_left(std::optional<uint32_t> expiry_s, int64_t born_ms,
                                    int64_t now_ms) {
  if (!expiry_s || born_ms <= 0) return expiry_s;
  auto gone = std::max<int64_t>(0, now_ms - born_ms) / 1000;
  return gone >= *expiry_s ? 0 : *expiry_s - static_cast<uint32_t>(gone);
}

bool expired(std::optional<uint32_t> expiry_s, int64_t born_ms, int64_t now_ms) {
  // With an expiry of 0 the message may only be delivered at once. MQTT does not say how long that
  // is, so it passes here.
  return expiry_s && *expiry_s > 0 && expiry_left(expiry_s, born_ms, now_ms) == 0u;
}

std::optional<unmappable> to_queue(const device_message& m, int64_t now_ms, queue_message& out) {
  if (has_control_character(m.topic)) return control_in("topic");
  if (has_control_character(m.client_id)) return control_in("clientId");
  if (has_control_character(m.content_type)) return control_in("mqtt5ContentType");

  out.body.assign(m.payload);
  out.tag.assign(outbound_tag);
  out.born_ms = m.born_ms;
  if (!m.client_id.empty() && m.client_id.find(' ') == std::string_view::npos) {
    out.keys.emplace_back(m.client_id);
  }
  auto& to = out.properties;
  to.reserve(7);
  to.emplace_back("topic", m.topic);
  if (auto second = second_topic(m.topic); !second.empty())
    to.emplace_back("mqttSecondTopic", second);
  if (!m.client_id.empty()) to.emplace_back("clientId", m.client_id);
  to.emplace_back("qoslevel", std::string(1, static_cast<char>('0' + m.qos)));
  if (auto left = expiry_left(m.expiry_s, m.born_ms, now_ms)) {
    to.emplace_back("mqtt5MsgExpireInterval", std::to_string(std::min(*left, queue_expiry_max_s)));
  }
  if (!m.content_type.empty()) to.emplace_back("mqtt5ContentType", m.content_type);
  if (!m.user_properties.empty()) {
    auto& json = to.emplace_back("mqtt5UserProperty", std::string{}).second;
    append_user_properties(json, m.user_properties);
    if (json.size() > user_property_json_max) {
      return unmappable{"user properties of " + std::to_string(json.size()) +
                        " bytes as JSON, over 8192 (format: envelope carries them)"};
    }
  }
  if (const size_t bytes = properties_bytes(out); bytes > properties_bytes_max) {
    return unmappable{"properties of " + std::to_string(bytes) +
                      " bytes, over 16384 (format: envelope carries them)"};
  }
  return std::nullopt;
}

uint32_t add_optional(const device_message& m, queue_message& out) {
  uint32_t omitted = 0;
  const auto add = [&](std::string_view name, std::string_view value) {
    if (value.empty() || has_control_character(value) ||
        properties_bytes(out) + name.size() + value.size() > properties_bytes_max)
      ++omitted;
    else
      out.properties.emplace_back(name, value);
  };
  if (m.retain) add("mqttRetain", "true");
  if (!m.response_topic.empty()) add("mqtt5ResponseTopic", m.response_topic);
  if (m.correlation_data) add("mqtt5CorrelationData", crypto::to_base64(*m.correlation_data));
  for_each_trace_field(m.user_properties, add);
  return omitted;
}

bool expired(const queue_message& m, int64_t now_ms) {
  const auto* text = find(m, "mqtt5MsgExpireInterval");
  return text && expired(parse_number<uint32_t>(*text), m.born_ms, now_ms);
}

std::string topic_from_queue(const queue_message& m, std::string_view parent) {
  std::string topic(parent);
  if (parent.empty()) {
    if (const auto* whole = find(m, "topic")) topic = *whole;
  } else if (const auto* second = find(m, "mqttSecondTopic"); second && !second->empty()) {
    if (second->front() != '/') topic += '/';
    topic += *second;
  }
  return topic;
}

std::variant<inbound_message, unmappable> from_queue(queue_message m, std::string_view parent,
                                                     int64_t now_ms) {
  inbound_message out;
  out.topic = topic_from_queue(m, parent);
  if (!is_topic_name(out.topic)) {
    return unmappable{"mqttSecondTopic does not give a valid topic name: \"" + out.topic + "\""};
  }
  if (const auto* shown = find(m, "mqttRealTopic"); shown && !shown->empty()) {
    if (!is_topic_name(*shown)) {
      return unmappable{"mqttRealTopic is not a topic name: \"" + *shown + "\""};
    }
    out.shown_topic = *shown;
  }
  if (const auto* qos = find(m, "qoslevel"); qos && !qos->empty()) {
    auto level = parse_number<uint8_t>(*qos);
    if (!level || *level > 2) return unmappable{"qoslevel is not 0, 1 or 2: \"" + *qos + "\""};
    out.qos = *level;
  }
  if (const auto* expiry = find(m, "mqtt5MsgExpireInterval"); expiry && !expiry->empty()) {
    auto seconds = parse_number<uint32_t>(*expiry);
    if (!seconds) return unmappable{"mqtt5MsgExpireInterval is not a number: \"" + *expiry + "\""};
    out.expiry_s = expiry_left(seconds, m.born_ms, now_ms);
  }
  if (const auto* type = find(m, "mqtt5ContentType")) out.content_type = *type;
  if (const auto* json = find(m, "mqtt5UserProperty"); json && !json->empty()) {
    auto properties = parse_user_properties(*json);
    if (!properties) {
      return unmappable{"mqtt5UserProperty is not a list of {\"key\":...,\"value\":...}"};
    }
    out.user_properties = std::move(*properties);
  }
  if (auto fault = check_strings(out)) return std::move(*fault);
  if (auto fault = read_optional(m, out)) return std::move(*fault);
  copy_trace_context(m.properties, out.user_properties);
  out.id = std::move(m.message_id);
  out.payload = std::move(m.body);
  return out;
}

}  // namespace dunlin::rules
