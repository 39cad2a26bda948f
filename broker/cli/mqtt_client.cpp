#include "broker/cli/mqtt_client.hpp"

#include <absl/strings/str_cat.h>

#include <utility>
#include <variant>

#include "broker/mqtt/encode.hpp"

namespace dunlin::commands {

using mqtt::packet_type;
using mqtt::reason;
using mqtt::version;

namespace {

constexpr size_t packet_bytes_max = 268'435'460;  // the most that MQTT allows

// "not_authorized (the client may not publish there)"
std::string told(reason code, const mqtt::properties& p) {
  const std::string text(p.reason_string.value_or(mqtt::explain(code)));
  return absl::StrCat(std::string(mqtt::to_string(code)), " (", text, ")");
}

}  // namespace

template <class Packet>
void mqtt_client::send(const Packet& p) {
  std::string out;
  if constexpr (std::is_same_v<Packet, mqtt::connect>)
    encode(p, out);
  else
    encode(p, version::v5, out);
  sent_ = clock::now();
  if (!pipe_->write(out)) fail("the connection has ended");
}

void mqtt_client::fail(const std::string& why) {
  if (why_.ok()) why_ = absl::UnavailableError(why);
}

absl::Status mqtt_client::failure() const {
  return why_.ok() ? absl::CancelledError("interrupted") : why_;
}

// Without a PINGREQ, the node would end a connection on which nothing is sent.
void mqtt_client::keep_alive() {
  const auto now = clock::now();
  if (now - heard_ > 2 * keep_alive_) fail("the node does not respond");
  if (now - sent_ > keep_alive_ / 2) send(mqtt::pingreq{});
}

std::optional<mqtt::frame> mqtt_client::next() {
  input_.erase(0, std::exchange(used_, 0));
  while (why_.ok() && !stopped_()) {
    const auto result = mqtt::next_frame(input_, packet_bytes_max);
    if (const auto* f = std::get_if<mqtt::frame>(&result)) {
      used_ = f->size;
      return *f;
    }
    if (const auto* bad = std::get_if<mqtt::malformed>(&result)) {
      fail(absl::StrCat("the server does not speak MQTT: ", std::string(bad->why),
                        ". Hint: is this the address of a tcp or tls listener?"));
      break;
    }
    const size_t before = input_.size();
    if (!pipe_->read(input_)) fail("the node has closed the connection");
    if (input_.size() > before) heard_ = clock::now();
    keep_alive();
  }
  return {};
}

void mqtt_client::take(const mqtt::frame& f) {
  if (f.type == packet_type::publish) {
    const auto result = mqtt::decode_publish(f, version::v5);
    const auto* p = std::get_if<mqtt::publish>(&result);
    if (!p) return fail("a PUBLISH was not valid");
    kept_.push_back({std::string(p->topic), std::string(p->payload), p->qos, p->retain});
    if (p->qos > 0)
      send(mqtt::ack{.type = p->qos == 1 ? packet_type::puback : packet_type::pubrec,
                     .packet_id = p->packet_id});
  } else if (f.type == packet_type::pubrel) {
    const auto result = mqtt::decode_ack(f, version::v5);
    if (const auto* a = std::get_if<mqtt::ack>(&result))
      send(mqtt::ack{.type = packet_type::pubcomp, .packet_id = a->packet_id});
  } else if (f.type == packet_type::disconnect) {
    const auto result = mqtt::decode_disconnect(f, version::v5);
    const auto* d = std::get_if<mqtt::disconnect>(&result);
    fail("the node has closed the connection: " + (d ? told(d->code, d->props) : "no reason"));
  }
}

std::optional<mqtt::frame> mqtt_client::answer(packet_type type) {
  while (const auto f = next()) {
    if (f->type == type) return f;
    take(*f);
  }
  return {};
}

absl::Status mqtt_client::connect(const mqtt_login& l) {
  auto pipe = byte_pipe::open(l.to);
  if (!pipe.ok()) return pipe.status();
  pipe_ = std::move(*pipe);
  mqtt::connect c;
  c.ver = version::v5;
  c.client_id = l.client_id;
  c.keep_alive_s = static_cast<uint16_t>(keep_alive_.count());
  if (!l.user.empty()) c.user_name = l.user;
  if (!l.password.empty()) c.password = l.password;
  send(c);
  const auto f = answer(packet_type::connack);
  if (!f) return failure();
  const auto result = mqtt::decode_connack(*f, version::v5);
  const auto* a = std::get_if<mqtt::connack>(&result);
  if (!a) return absl::UnavailableError("the response to CONNECT was not valid");
  if (mqtt::is_error(a->code))
    return absl::PermissionDeniedError(
        absl::StrCat("the node refuses the connection: ", told(a->code, a->props),
                     l.user.empty() ? ". Hint: --user and --password" : ""));
  if (a->props.server_keep_alive) keep_alive_ = std::chrono::seconds(*a->props.server_keep_alive);
  if (keep_alive_.count() == 0) keep_alive_ = std::chrono::seconds(30);
  return absl::OkStatus();
}

absl::StatusOr<reason> mqtt_client::acknowledged(packet_type type) {
  const auto f = answer(type);
  if (!f) return failure();
  const auto result = mqtt::decode_ack(*f, version::v5);
  const auto* a = std::get_if<mqtt::ack>(&result);
  if (!a) return absl::UnavailableError("an acknowledgement was not valid");
  if (!mqtt::is_error(a->code)) return a->code;
  mqtt::properties p;
  if (!a->reason_string.empty()) p.reason_string = a->reason_string;
  return absl::PermissionDeniedError("the node refuses the message: " + told(a->code, p));
}

absl::StatusOr<bool> mqtt_client::publish(const std::string& topic, const std::string& payload,
                                          uint8_t qos, bool retain) {
  mqtt::publish p;
  p.topic = topic;
  p.payload = payload;
  p.qos = qos;
  p.retain = retain;
  p.packet_id = qos > 0 ? 1 : 0;
  send(p);
  if (qos == 0) return why_.ok() ? absl::StatusOr<bool>(true) : why_;
  const auto code = acknowledged(qos == 1 ? packet_type::puback : packet_type::pubrec);
  if (!code.ok()) return code.status();
  if (qos == 2) {
    send(mqtt::ack{.type = packet_type::pubrel, .packet_id = 1});
    const auto complete = acknowledged(packet_type::pubcomp);
    if (!complete.ok()) return complete.status();
  }
  return *code != reason::no_matching_subscribers;
}

absl::Status mqtt_client::subscribe(const std::vector<std::string>& filters, uint8_t qos) {
  mqtt::subscribe s;
  s.packet_id = 1;
  for (const auto& f : filters) s.entries.push_back({f, {.qos = qos, .retain_as_published = true}});
  send(s);
  const auto f = answer(packet_type::suback);
  if (!f) return failure();
  const auto result = mqtt::decode_suback(*f, version::v5);
  const auto* a = std::get_if<mqtt::suback>(&result);
  if (!a) return absl::UnavailableError("the response to SUBSCRIBE was not valid");
  for (size_t i = 0; i < a->codes.size() && i < filters.size(); ++i)
    if (mqtt::is_error(a->codes[i]))
      return absl::PermissionDeniedError(absl::StrCat(
          "the node refuses the subscription to ", filters[i], ": ", told(a->codes[i], a->props)));
  return absl::OkStatus();
}

std::optional<mqtt_client::message> mqtt_client::receive() {
  while (kept_.empty()) {
    const auto f = next();
    if (!f) return {};
    take(*f);
  }
  message first = std::move(kept_.front());
  kept_.erase(kept_.begin());
  return first;
}

void mqtt_client::disconnect() {
  if (why_.ok()) send(mqtt::disconnect{});
}

}  // namespace dunlin::commands
