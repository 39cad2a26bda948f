#include "broker/bridge/link.hpp"

#include <algorithm>
#include <cstdio>
#include <utility>

namespace dunlin::bridge {
namespace {

using mqtt::reason;
using rules::outcome;

constexpr std::chrono::seconds keep_alive{60};
constexpr std::chrono::seconds test_timeout_max{5};
constexpr uint16_t own_receive_maximum = 1024;
constexpr size_t read_bytes_max = size_t{256} << 10;  // in one turn
constexpr size_t connack_bytes_max = size_t{1} << 20;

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
  stream_.close();
  error_ = {what, code, describe(text)};
  return false;
}

// A broker that is just stopping or starting closes the connection too, and must not be taken for
// one that lacks MQTT 5: so that version gets a second attempt if 3.1.1 works.
bool link::connect(const std::atomic<bool>& cancel) {
  login result = login::failed;
  for (const auto v : {mqtt::version::v5, mqtt::version::v311}) {
    version_ = v;
    result = log_in(cancel);
    if (result != login::other_version) break;
  }
  if (result != login::accepted || version_ == mqtt::version::v5) return result == login::accepted;
  disconnect();
  version_ = mqtt::version::v5;
  if (result = log_in(cancel); result != login::other_version) return result == login::accepted;
  version_ = mqtt::version::v311;
  return log_in(cancel) == login::accepted;
}

link::login link::log_in(const std::atomic<bool>& cancel) {
  input_.clear();
  if (const auto e = stream_.connect(settings_, cancel)) {
    fail(e->tls ? outcome::misconfigured : outcome::retry,
         e->text + (e->tls ? ". Hint: check mqtt.tls" : ""));
    return login::failed;
  }
  mqtt::connect c{.ver = version_,
                  .clean_start = !persistent_,
                  .keep_alive_s = static_cast<uint16_t>(keep_alive.count()),
                  .client_id = client_id_};
  if (!settings_.username.empty()) c.user_name = settings_.username;
  if (!settings_.password.empty()) c.password = settings_.password;
  if (persistent_) c.props.session_expiry_interval = settings_.session_expiry_s;
  c.props.receive_maximum = own_receive_maximum;
  mqtt::encode(c, stream_.output());
  const session before = session_;
  session_ = std::max(session_, session::uncertain);
  for (const auto until = clock::now() + settings_.timeout; !cancel && clock::now() < until;) {
    const bool written = stream_.flush();  // if not, there may still be a TLS alert to read
    const bool open = stream_.read(input_, read_bytes_max) && written;
    const auto next = mqtt::next_frame(input_, connack_bytes_max);
    const auto* f = std::get_if<mqtt::frame>(&next);
    if (f != nullptr && f->type == mqtt::packet_type::connack) {
      session_ = before;
      return on_connack(*f);
    }
    if (!std::holds_alternative<mqtt::need_more>(next)) {
      fail(outcome::misconfigured,
           "the response is not MQTT. Hint: check mqtt.server and mqtt.tls");
      return login::failed;
    }
    if (!open && rules::is_certificate_alert(stream_.last_error())) {
      fail(outcome::misconfigured,
           std::string(stream_.last_error()) + ". Hint: check mqtt.tls.certificate");
      return login::failed;
    }
    if (!open) {
      fail(outcome::retry,
           "the server closed the connection before its CONNACK. Hint: if this "
           "persists, check mqtt.server and mqtt.tls");
      if (version_ == mqtt::version::v5) session_ = before;  // how some refuse that version
      return login::other_version;
    }
    pollfd socket = watched(true);
    ::poll(&socket, 1, 100);
  }
  fail(outcome::retry, "no CONNACK within request_timeout_ms");
  return login::failed;
}

link::login link::on_connack(const mqtt::frame& f) {
  // A broker without MQTT 5 refuses it in the format of 3.1.1.
  const bool old_format = f.body.size() == 2 && static_cast<uint8_t>(f.body[1]) < 0x80;
  const auto decoded = mqtt::decode_connack(f, old_format ? mqtt::version::v311 : version_);
  const auto* a = std::get_if<mqtt::connack>(&decoded);
  if (a == nullptr) {
    fail(outcome::retry, "the CONNACK is malformed");
    return login::other_version;
  }
  if (const reason code = a->code; mqtt::is_error(code)) {
    const char* hint = login_hint(code);
    fail(hint ? outcome::misconfigured : outcome::retry,
         "the login as \"" + client_id_ + "\" was refused with " + reason_text(code) +
             (hint ? std::string(". Hint: ") + hint : ""),
         static_cast<int>(code));
    return code == reason::unsupported_protocol_version ? login::other_version : login::failed;
  }
  limits_ = {a->props.receive_maximum.value_or(UINT16_MAX),
             a->props.maximum_packet_size.value_or(packet_bytes_max),
             a->props.maximum_qos.value_or(1), a->props.retain_available.value_or(true),
             a->props.session_expiry_interval};
  if (settings_.packet_bytes_max != 0)
    limits_.packet_bytes = std::min(limits_.packet_bytes, settings_.packet_bytes_max);
  const std::chrono::seconds asked(a->props.server_keep_alive.value_or(0));
  keep_alive_ = asked.count() > 0 ? asked : keep_alive;
  if (!a->session_present) session_ = session::absent;
  input_.erase(0, f.size);
  progress_ = pinged_ = clock::now();
  ping_open_ = expected_ = blocked_ = false;
  error_ = {};
  return login::accepted;
}

void link::disconnect() {
  if (!connected()) return;
  send(mqtt::disconnect{});
  stream_.flush();
  stream_.close();
}

bool link::receive(const std::function<void(const mqtt::frame&)>& on_frame) {
  const size_t before = input_.size();
  const bool open = stream_.read(input_, read_bytes_max);
  more_input_ = input_.size() - before >= read_bytes_max;
  if (input_.size() > before) progress_ = clock::now();
  std::string_view left = input_;
  while (connected()) {
    const auto next = mqtt::next_frame(left, packet_bytes_max);
    if (const auto* bad = std::get_if<mqtt::malformed>(&next))
      return fail(outcome::retry, "malformed packet: " + std::string(bad->why));
    const auto* f = std::get_if<mqtt::frame>(&next);
    if (f == nullptr) break;
    left.remove_prefix(f->size);
    if (f->type == mqtt::packet_type::disconnect) {
      const auto decoded = mqtt::decode_disconnect(*f, version_);
      const auto* d = std::get_if<mqtt::disconnect>(&decoded);
      const reason code = d ? d->code : reason::unspecified_error;
      return fail(outcome::retry, "disconnected with " + reason_text(code), static_cast<int>(code));
    }
    if (f->type == mqtt::packet_type::pingresp)
      ping_open_ = false;
    else
      on_frame(*f);
  }
  input_.erase(0, input_.size() - left.size());
  return connected() && (open || fail(outcome::retry, "the server closed the connection"));
}

bool link::flush(bool expecting, bool reading) {
  const auto now = clock::now();
  if (now - pinged_ >= std::chrono::milliseconds(keep_alive_) / 2) {
    send(mqtt::pingreq{});
    pinged_ = now;
    ping_open_ = true;
  }
  const size_t before = unsent();
  if (!stream_.flush()) return fail(outcome::retry, "the server closed the connection");
  // On a slow link, a large message may take longer than the timeout.
  if (!expected_ || !reading || (blocked_ && unsent() < before)) progress_ = now;
  blocked_ = unsent() > 0;
  expected_ = expecting || ping_open_ || blocked_;
  if (now - progress_ < settings_.timeout) return true;
  fail(outcome::retry, "no response within request_timeout_ms");
  error_.timed_out = true;
  return false;
}

pollfd link::watched(bool reading) const {
  const auto events = static_cast<short>((reading ? POLLIN : 0) | (unsent() > 0 ? POLLOUT : 0));
  return {events == 0 ? -1 : stream_.socket(), events, 0};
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
