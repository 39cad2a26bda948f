#include "broker/session/replies.hpp"

#include <algorithm>

#include "broker/access/scram.hpp"
#include "broker/mqtt/encode.hpp"
#include "broker/session/base.hpp"

namespace dunlin {

using mqtt::packet_type;
using mqtt::reason;

namespace {

template <class Packet>
bool put(session_base& s, const Packet& p, packet_type type, mqtt::version v,
         uint32_t packet_bytes_max) {
  std::string& out = s.connection()->out();
  const size_t at = out.size();
  mqtt::encode(p, v, out);
  if (out.size() - at > packet_bytes_max) {
    out.resize(at);
    return false;
  }
  s.home().count().packets_sent[type].add();
  return true;
}

template <class Packet>
bool put(session_base& s, const Packet& p, packet_type type) {
  const core::client_limits& client = s.state().to_client.client();
  return put(s, p, type, client.ver, client.packet_bytes_max);
}

}  // namespace

bool send_connack(session_base& s, const connect_request& r, const proto::Limits& promised,
                  bool session_present) {
  mqtt::connack ack;
  ack.session_present = session_present && r.ver != mqtt::version::v31;
  if (r.ver == mqtt::version::v5) {
    auto& p = ack.props;
    if (r.session_expiry_lowered) p.session_expiry_interval = r.session_expiry_s;
    if (r.assigned_id) p.assigned_client_id = s.client_id();
    if (r.keep_alive_lowered) p.server_keep_alive = r.keep_alive_s;
    if (promised.receive_max() != 65'535)
      p.receive_maximum = static_cast<uint16_t>(promised.receive_max());
    if (promised.qos_max() < 2) p.maximum_qos = static_cast<uint8_t>(promised.qos_max());
    if (!promised.retain_available()) p.retain_available = false;
    if (!promised.wildcard_available()) p.wildcard_subscription_available = false;
    if (!promised.shared_available()) p.shared_subscription_available = false;
    if (!r.listener->has_subscription_ids) p.subscription_identifiers_available = false;
    if (promised.topic_alias_max())
      p.topic_alias_maximum = static_cast<uint16_t>(promised.topic_alias_max());
    p.maximum_packet_size = promised.packet_bytes_max();
    if (r.enhanced) {
      p.authentication_method = access::scram_method;
      p.authentication_data = r.authentication_data;
    }
  }
  std::string information;
  if (r.response_information) {
    information = s.node().in_force().response_information(s.client_id());
    if (!information.empty()) ack.props.response_information = information;
  }
  const auto send = [&] { return put(s, ack, packet_type::connack, r.ver, r.packet_bytes_max); };
  if (send()) return true;
  ack.props.response_information.reset();
  if (send()) return true;
  ack = {};  // no DISCONNECT may come before a CONNACK [MQTT-3.14.0-1]
  ack.code = reason::packet_too_large;
  send();
  return false;
}

// With the reason of the first refusal, where the client wants it and can take it [MQTT-3.1.2-29,
// 3.9.2-1, 3.11.2-1].
bool send_answer(session_base& s, const pending_answers::answer& a, bool explain) {
  const auto refused = std::find_if(a.codes.begin(), a.codes.end(), mqtt::is_error);
  const std::string why = "this client may not subscribe to " + a.forbidden;
  mqtt::properties props;
  if (s.state().to_client.client().ver == mqtt::version::v5 && explain && refused != a.codes.end())
    props.reason_string = *refused == reason::not_authorized ? why : mqtt::explain(*refused);
  const auto send = [&](const mqtt::properties& p) {
    return a.type == packet_type::suback ? put(s, mqtt::suback{a.packet_id, a.codes, p}, a.type)
                                         : put(s, mqtt::unsuback{a.packet_id, a.codes, p}, a.type);
  };
  return send(props) || send({});
}

bool send_auth(session_base& s, reason code, std::string_view data) {
  mqtt::auth answer;
  answer.code = code;
  answer.props.authentication_method = access::scram_method;
  answer.props.authentication_data = data;
  return put(s, answer, packet_type::auth);
}

bool send_notice(session_base& s, std::string_view topic, std::string_view payload) {
  return put(s, mqtt::publish{.topic = topic, .payload = payload}, packet_type::publish);
}

void send_disconnect(session_base& s, reason code, std::string_view why, bool explain) {
  if (s.state().to_client.client().ver != mqtt::version::v5 || s.connection()->closed()) return;
  mqtt::disconnect d;
  d.code = code;
  if (code == reason::use_another_server || code == reason::server_moved)
    d.props.server_reference = s.node().in_force().mqtt.server_reference();
  if (explain && !why.empty()) d.props.reason_string = why;
  if (put(s, d, packet_type::disconnect)) return;
  d.props = {};
  put(s, d, packet_type::disconnect);
}

}  // namespace dunlin
