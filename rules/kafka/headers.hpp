// The headers of a Kafka record for a device message. They have the names of the queue properties
// (rules/mapping.hpp) without RocketMQ's limits, and Correlation Data is raw. Pure.
//
// Used by the producer and by POST /api/v1/rules/test.
//
//   for_each_kafka_header(m, now_ms, [](std::string_view name, std::string_view value) { ... });
#pragma once

#include <string>
#include <string_view>

#include "rules/json_text.hpp"
#include "rules/mapping.hpp"
#include "rules/trace_context.hpp"

namespace dunlin::rules {

template <class Add>
void for_each_kafka_header(const device_message& m, int64_t now_ms, const Add& add) {
  add("topic", m.topic);
  if (const auto second = second_topic(m.topic); !second.empty()) add("mqttSecondTopic", second);
  if (!m.client_id.empty()) add("clientId", m.client_id);
  add("qoslevel", std::string_view("0123").substr(m.qos, 1));
  if (const auto left = expiry_left(m.expiry_s, m.born_ms, now_ms))
    add("mqtt5MsgExpireInterval", std::to_string(*left));
  if (!m.content_type.empty()) add("mqtt5ContentType", m.content_type);
  if (!m.user_properties.empty()) {
    std::string json;
    append_user_properties(json, m.user_properties);
    add("mqtt5UserProperty", json);
  }
  if (m.retain) add("mqttRetain", "true");
  if (!m.response_topic.empty()) add("mqtt5ResponseTopic", m.response_topic);
  if (m.correlation_data) add("mqtt5CorrelationData", *m.correlation_data);
  for_each_trace_field(m.user_properties, add);
}

}  // namespace dunlin::rules
