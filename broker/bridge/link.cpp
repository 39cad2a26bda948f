#include "broker/bridge/link.hpp"

#include <algorithm>
#include <cstdio>
#include <utility>

namespace dunlin::bridge {
namespace {

using mqtt::reason;
using mqtt_client::failure;
using mqtt_client::open_error;
using rules::outcome;

constexpr uint16_t own_keep_alive_s = 60;
constexpr std::chrono::seconds test_timeout_max{5};
constexpr uint16_t own_receive_maximum = 1024;

// Of a CONNACK that only the operator can fix; otherwise null.
const char* login_hint(reason code) {
  switch (code) {
    case reason::bad_user_name_or_password:
    case reason::not_authorized:
    case reason::bad_authentication_method:
    case reason::banned:
      return "check mqtt.username, mqtt.password and the permissions on the remote broker; if it "
             "needs an exact client ID, set the rule's remote_client_id";
    case reason::client_identifier_not_valid:
      return "check mqtt.client_id, or set the rule's remote_client_id";
    default:
      return nullptr;
  }
}

}  // namespace

std::string reason_text(reason code) {
  char number[8];
  std::snprintf(number, sizeof number, "0x%02X ", static_cast<unsigned>(code));
  return number + std::string(mqtt::to_string(code));
}

link::link(settings s, std::string client_id, bool persistent)
    : settings_(std::move(s)), client_id_(std::move(client_id)), persistent_(persistent) {}

std::string link::describe(const std::string& text) const {
  return "MQTT connector \"" + settings_.name + "\" at " + settings_.server + ": " + text;
}

bool link::fail(outcome what, const std::string& text, int code) {
  close();
  error_ = {what, code, describe(text)};
  return false;
}

// A broker that is just stopping or starting closes the connection too, and must not be taken for
// one that lacks MQTT 5: so that version gets a second attempt if 3.1.1 works.
bool link::connect(const std::atomic<bool>& cancel) {
  if (settings_.version == proto::MqttConnector::V3_1_1)
    return connect_with(mqtt::version::v311, cancel) == login::accepted;
  login result = connect_with(mqtt::version::v5, cancel);
  if (result != login::other_version) return result == login::accepted;
  if (connect_with(mqtt::version::v311, cancel) != login::accepted) return false;
  disconnect();
  result = connect_with(mqtt::version::v5, cancel);
  if (result == login::other_version) result = connect_with(mqtt::version::v311, cancel);
  return result == login::accepted;
}

link::login link::connect_with(mqtt::version v, const std::atomic<bool>& cancel) {
  const settings& s = settings_;
  if (const auto e = open({s.server, s.timeout, s.tls, s.ca_file, s.certificate_file, s.key_file,
                           s.alpn, s.server_name},
                          cancel)) {
    const bool transient = (e->what == open_error::connect || e->what == open_error::handshake) &&
                           !rules::is_certificate_alert(e->text);
    fail(transient ? outcome::retry : outcome::misconfigured,
         e->text + (transient ? "" : ". Hint: check mqtt.tls"));
    return login::failed;
  }

  mqtt::connect c{.ver = v,
                  .clean_start = !persistent_,
                  .keep_alive_s = own_keep_alive_s,
                  .client_id = client_id_};
  if (!settings_.username.empty()) c.user_name = settings_.username;
  if (!settings_.password.empty()) c.password = settings_.password;
  if (persistent_) c.props.session_expiry_interval = settings_.session_expiry_s;
  c.props.receive_maximum = own_receive_maximum;
  const auto connack = log_in(c, s.timeout, cancel);
  return connack ? judge(*connack) : fail_login();
}

link::login link::fail_login() {
  const failure& f = last_failure();
  const std::string text = f.text.value_or("");
  if (f.what == failure::bad_connack) {
    fail(outcome::retry, "the CONNACK is malformed");
    return login::other_version;
  }
  const bool closed = f.what == failure::closed && !rules::is_certificate_alert(text);
  // Some brokers refuse MQTT 5 by closing the connection, which begins no session.
  if (!closed || version() != mqtt::version::v5) session_ = std::max(session_, session::uncertain);

  if (closed)
    fail(outcome::retry,
         "the server closed the connection before its CONNACK. Hint: if this "
         "persists, check mqtt.server and mqtt.tls");
  else if (f.what == failure::timeout)
    fail(outcome::retry, std::string("no CONNACK within request_timeout_ms") +
                             (version() == mqtt::version::v5
                                  ? ". Hint: if the broker lacks MQTT 5, set mqtt.version: v3_1_1"
                                  : ""));
  else if (f.what == failure::malformed)
    fail(outcome::misconfigured, "the response is not MQTT. Hint: check mqtt.server and mqtt.tls");
  else
    fail(outcome::misconfigured, text + ". Hint: check mqtt.tls.certificate");
  return closed ? login::other_version : login::failed;
}

link::login link::judge(const mqtt::connack& a) {
  if (const reason code = a.code; mqtt::is_error(code)) {
    const char* hint = login_hint(code);
    fail(hint ? outcome::misconfigured : outcome::retry,
         "the login as \"" + client_id_ + "\" was refused with " + reason_text(code) +
             (hint ? std::string(". Hint: ") + hint : ""),
         static_cast<int>(code));
    return code == reason::unsupported_protocol_version ? login::other_version : login::failed;
  }
  limits_ = {a.props.receive_maximum.value_or(UINT16_MAX),
             a.props.maximum_packet_size.value_or(packet_bytes_max),
             a.props.maximum_qos.value_or(1), a.props.retain_available.value_or(true),
             a.props.session_expiry_interval};
  limits_.qos = std::min(limits_.qos, settings_.qos_max);
  if (settings_.packet_bytes_max != 0)
    limits_.packet_bytes = std::min(limits_.packet_bytes, settings_.packet_bytes_max);
  if (!a.session_present) session_ = session::absent;
  error_ = {};
  return login::accepted;
}

bool link::receive(const std::function<void(const mqtt::frame&)>& on_frame) {
  read();
  while (const auto f = next()) {
    on_frame(*f);
    if (!connected()) return false;  // on_frame has called fail()
  }
  return connected() || fail_exchange();
}

bool link::flush(bool expecting, bool reading) {
  return write(settings_.timeout, expecting, reading) || fail_exchange();
}

bool link::fail_exchange() {
  const failure& f = last_failure();
  const reason code = f.code.value_or(reason::unspecified_error);
  if (f.what == failure::disconnected)
    return fail(outcome::retry, "disconnected with " + reason_text(code), static_cast<int>(code));
  if (f.what == failure::malformed)
    return fail(outcome::retry, "malformed packet: " + f.text.value_or(""));
  if (f.what == failure::closed) return fail(outcome::retry, "the server closed the connection");
  fail(outcome::retry, "no response within request_timeout_ms");
  error_.timed_out = true;
  return false;
}

std::string test(settings s, const std::string& node, std::string client_id) {
  s.timeout = std::min<std::chrono::milliseconds>(s.timeout, test_timeout_max);
  if (client_id.empty()) client_id = s.client_id + "--test-" + node;
  link l(std::move(s), std::move(client_id), false);
  const std::atomic<bool> never{false};
  if (!l.connect(never)) return l.error().error;
  l.disconnect();
  return {};
}

}  // namespace dunlin::bridge
