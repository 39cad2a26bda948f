#include "broker/session/connect/rules.hpp"

#include <algorithm>
#include <cstdio>
#include <random>

#include "base/utf8.hpp"
#include "broker/guard/kept_memory.hpp"
#include "broker/mqtt/message.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/topic_rules.hpp"

namespace dunlin {

using mqtt::reason;

namespace {

std::string make_client_id() {
  static thread_local std::mt19937_64 random{std::random_device{}()};
  char text[32];
  std::snprintf(text, sizeof text, "auto-%016llx", static_cast<unsigned long long>(random()));
  return text;
}

size_t characters(std::string_view utf8) {
  return static_cast<size_t>(
      std::count_if(utf8.begin(), utf8.end(), [](char c) { return (c & 0xC0) != 0x80; }));
}

mqtt::malformed check_will(const mqtt::connect& c, const settings& s, bool short_of_memory) {
  const mqtt::will_message& w = *c.will;
  const proto::Limits& limits = s.limits;
  if (short_of_memory && w.topic.size() + w.payload.size() + w.props.forwarded.size() >
                             guard::kept_memory::small_bytes)
    return {reason::quota_exceeded, "the node is short of memory, and the will is large"};
  if (w.qos > limits.qos_max())  // [MQTT-3.2.2-12]
    return {reason::qos_not_supported, "will QoS above the maximum"};
  if (w.retain && !limits.retain_available())  // [MQTT-3.2.2-13]
    return {reason::retain_not_supported, "retained messages are disabled"};
  if (!within_limits(w.topic, limits))
    return {reason::topic_name_invalid,
            "will topic over limits.topic_bytes_max or topic_levels_max"};
  if (mqtt::is_reserved_for_server(w.topic, c.client_id))
    return {reason::not_authorized, "a will topic in $SYS, which is reserved for the server"};
  if (limits.payload_bytes_max() && w.payload.size() > limits.payload_bytes_max())
    return {reason::quota_exceeded, "will payload above payload_bytes_max"};
  if (w.props.payload_is_utf8 && s.mqtt.validate_payload_format() && !utf8_valid(w.payload))
    return {reason::payload_format_invalid,
            "the will payload is not UTF-8, although its format indicator says so"};
  return {reason::success, {}};
}

// A gateway whose will about its state is not allowed connects without it.
bool has_will(const mqtt::connect& c, const settings& s) {
  return c.will && (!c.will->topic.starts_with(mqtt::gateway_prefix) ||
                    check_will(c, s, /*short_of_memory=*/true).code == reason::success);
}

void set_session_expiry(const mqtt::connect& c, const proto::Limits& limits, connect_request& r) {
  const uint32_t most = limits.session_expiry_max_s();
  if (c.ver != mqtt::version::v5) {
    r.session_expiry_s = c.clean_start ? 0 : most;
    return;
  }
  const uint32_t asked = c.props.session_expiry_interval.value_or(0);
  r.session_expiry_s = std::min(asked, most);
  r.session_expiry_lowered = r.session_expiry_s != asked;
}

}  // namespace

mqtt::malformed check_connect(const mqtt::connect& c, const settings& s, bool short_of_memory) {
  const proto::Limits& limits = s.limits;
  if (c.client_id.size() > limits.client_id_bytes_max() ||
      (c.ver == mqtt::version::v31 && characters(c.client_id) > limits.client_id_v31_max()))
    return {reason::client_identifier_not_valid, "client ID too long"};
  if (c.will && !c.will->topic.starts_with(mqtt::gateway_prefix))
    return check_will(c, s, short_of_memory);
  return {reason::success, {}};
}

std::shared_ptr<connect_request> to_request(const mqtt::connect& c, const settings& s,
                                            uint64_t now_ms) {
  const proto::Limits& limits = s.limits;
  auto r = std::make_shared<connect_request>();
  r->ver = c.ver;
  r->client_id = c.client_id;
  r->clean_start = c.clean_start;
  r->bridge = c.bridge;
  if (c.client_id.empty()) {
    r->client_id = make_client_id();
    r->assigned_id = true;
  }
  r->keep_alive_s = c.keep_alive_s;
  const uint32_t most = limits.keep_alive_max_s();
  if (most < 65'535 && c.ver == mqtt::version::v5 &&
      (c.keep_alive_s == 0 || c.keep_alive_s > most)) {
    r->keep_alive_s = static_cast<uint16_t>(most);
    r->keep_alive_lowered = true;
  }
  set_session_expiry(c, limits, *r);
  if (c.ver == mqtt::version::v5) {
    r->receive_max = c.props.receive_maximum.value_or(65'535);
    r->packet_bytes_max = c.props.maximum_packet_size.value_or(~0u);
    r->topic_alias_max = c.props.topic_alias_maximum.value_or(0);
    r->problem_information = c.props.request_problem_information.value_or(true);
    r->response_information = c.props.request_response_information.value_or(false);
  }
  if (has_will(c, s)) {
    const auto& w = *c.will;
    r->last_will =
        core::will{mqtt::message::make({w.topic, w.payload, w.qos, w.retain, w.props, now_ms}),
                   w.delay_interval_s, w.props.message_expiry_interval};
  }
  return r;
}

}  // namespace dunlin
