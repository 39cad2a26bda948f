#include "tests/unsettled/participant.hpp"

#include <algorithm>
#include <utility>

#include "broker/mqtt/decode.hpp"
#include "broker/mqtt/encode.hpp"
#include "broker/mqtt/properties.hpp"

namespace dunlin::unsettled {

using history::action;
using history::event;
using mqtt::packet_type;

void participant::record(action what, event e) {
  e.ms = deployment_.now_ms();
  e.what = what;
  e.subject = id_ + "#" + std::to_string(connections_);
  log_.push_back(std::move(e));
}

void participant::send(const mqtt::packet& p) { mqtt::encode(p, mqtt::version::v5, out_); }

uint16_t participant::await(action what, event e) {
  e.id = ++last_packet_id_;
  requests_[last_packet_id_] = e;
  record(what, std::move(e));
  return last_packet_id_;
}

void participant::connect(size_t node, event e) {
  ++connections_;
  transport_ = deployment_.connect(node);
  mqtt::connect c{.ver = mqtt::version::v5, .clean_start = e.clean, .client_id = id_};
  c.props.session_expiry_interval = e.expiry_s;
  if (e.window != 0) c.props.receive_maximum = static_cast<uint16_t>(e.window);
  if (!e.message.empty()) c.will = {e.topic, e.message, static_cast<uint8_t>(e.qos), e.retain};
  send(c);
  e.node = "n" + std::to_string(node);
  record(action::connect, std::move(e));
  flush();
}

void participant::subscribe(const std::string& filter, uint32_t qos) {
  mqtt::subscribe s{await(action::subscribe, {.topic = filter, .qos = qos}),
                    {{filter, {.qos = static_cast<uint8_t>(qos)}}}};
  if (filter.starts_with("$share/")) {
    groups_.push_back(filter);
    s.props.subscription_identifier = static_cast<uint32_t>(groups_.size());
  }
  send(s);
}

void participant::unsubscribe(const std::string& filter) {
  send(mqtt::unsubscribe{await(action::unsubscribe, {.topic = filter}), {filter}});
}

void participant::publish(event e) {
  const uint16_t packet_id = e.qos > 0 ? await(action::publish, e) : uint16_t{0};
  send(mqtt::publish{e.topic, e.message, packet_id, static_cast<uint8_t>(e.qos), false, e.retain});
  if (e.qos == 0) record(action::publish, std::move(e));
}

void participant::acknowledge(size_t index) {
  const mqtt::ack a = owed_[index];
  owed_.erase(owed_.begin() + static_cast<std::ptrdiff_t>(index));
  if (a.type == packet_type::puback || a.type == packet_type::pubcomp)
    record(action::complete, {.id = a.packet_id});
  send(a);
}

void participant::flush() {
  if (!out_.empty()) transport_->send(std::exchange(out_, {}));
}

void participant::leave(bool with_disconnect) {
  record(with_disconnect ? action::disconnect : action::close);
  if (with_disconnect) send(mqtt::disconnect{});
  flush();
  transport_->hang_up();
  is_ready_ = false;
}

void participant::receive() {
  if (!transport_) return;
  const bool is_open = transport_->receive(in_);
  std::string_view rest = in_;
  while (true) {
    const auto next = mqtt::next_frame(rest, ~size_t{0});
    const auto* f = std::get_if<mqtt::frame>(&next);
    if (!f) break;
    rest.remove_prefix(f->size);
    const auto decoded = mqtt::decode(*f, mqtt::version::v5);
    if (const auto* p = std::get_if<mqtt::packet>(&decoded))
      handle(*p);
    else
      record(action::refuse, {.kind = "malformed"});
  }
  in_.erase(0, in_.size() - rest.size());
  if (is_open) return;
  record(action::closed);
  transport_.reset();
  in_.clear();
  requests_.clear();
  owed_.clear();
  is_ready_ = false;
}

void participant::answered(action what, uint16_t packet_id, mqtt::reason code) {
  auto request = requests_.extract(packet_id);
  record(request && !mqtt::is_error(code) ? what : action::refuse,
         request ? std::move(request.mapped()) : event{.id = packet_id});
}

void participant::handle(const mqtt::packet& p) {
  if (const auto* connack = std::get_if<mqtt::connack>(&p)) {
    is_ready_ = !mqtt::is_error(connack->code);
    record(is_ready_ ? action::connack : action::refuse, {.present = connack->session_present});
  } else if (const auto* suback = std::get_if<mqtt::suback>(&p)) {
    answered(action::suback, suback->packet_id, suback->codes.at(0));
  } else if (const auto* unsuback = std::get_if<mqtt::unsuback>(&p)) {
    answered(action::unsuback, unsuback->packet_id, unsuback->codes.at(0));
  } else if (const auto* message = std::get_if<mqtt::publish>(&p)) {
    on_publish(*message);
  } else if (const auto* a = std::get_if<mqtt::ack>(&p)) {
    on_ack(*a);
  }
}

void participant::on_publish(const mqtt::publish& p) {
  event e{.topic = std::string(p.topic),
          .message = std::string(p.payload),
          .qos = p.qos,
          .retain = p.retain,
          .dup = p.dup,
          .id = p.packet_id};
  mqtt::for_each_subscription_identifier(p.props.subscription_identifiers,
                                         [&](uint32_t id) { e.group = groups_.at(id - 1); });
  record(action::deliver, std::move(e));
  if (p.qos > 0)
    owed_.push_back({p.qos == 1 ? packet_type::puback : packet_type::pubrec, p.packet_id});
}

void participant::on_ack(const mqtt::ack& a) {
  if (a.type == packet_type::pubrel) owed_.push_back({packet_type::pubcomp, a.packet_id});
  if (a.type == packet_type::pubrec) owed_.push_back({packet_type::pubrel, a.packet_id});
  if (a.type == packet_type::puback || a.type == packet_type::pubrec)
    answered(action::ack, a.packet_id, a.code);
}

}  // namespace dunlin::unsettled
