#include "tests/sim/device.hpp"

#include <algorithm>
#include <utility>

namespace dunlin::sim {

using history::action;
using mqtt::packet_type;

constexpr uint16_t probe_id = 1000;

std::string message_name(const received& r) {
  return r.payload == "offline" ? r.properties.substr(r.properties.find('=') + 1) : r.payload;
}

void device::record(const link& l, history::event e) {
  e.subject = l.name;
  log_.add(std::move(e));
}

// -- connections ----------------------------------------------------------------------------------

void device::connect(size_t node, bool clean_start) {
  if (current_ && !is_online()) close();
  if (current_) current_->out.clear();
  if (spare_.empty()) spare_.push_back(&nodes_.make_client(profile_.id, profile_.version));
  link& l = links_.emplace_back(
      link{.name = profile_.id + "#" + std::to_string(++connections_), .wire = spare_.back()});
  spare_.pop_back();
  current_ = &l;
  l.heard_ms = nodes_.now_ms();
  l.wire->auto_ack = false;
  in_doubt_ = clean_start;
  connect_options o{.clean = clean_start || profile_.expiry_s == 0};
  if (profile_.version == mqtt::version::v5) o.expiry_s = profile_.expiry_s;
  if (profile_.receive_max != 0) o.receive_max = profile_.receive_max;
  history::event e{.what = action::connect,
                   .node = "n" + std::to_string(node),
                   .expiry_s = profile_.expiry_s,
                   .clean = o.clean};
  std::string properties;
  if (!profile_.will_topic.empty()) {
    e.topic = profile_.will_topic;
    e.message = l.name + ":will";
    e.qos = profile_.will_qos;
    e.retain = profile_.will_retain;
    e.delay_s = profile_.will_delay_s;
    o.will = {e.topic, e.message, profile_.will_qos, e.retain, e.delay_s};
  }
  if (profile_.will_retain) {
    properties = std::string{0x03, 0, static_cast<char>(e.message.size())} + e.message;
    o.will->payload = "offline";
    o.will->props.forwarded = properties;
  }
  record(l, e);
  nodes_.begin_connect(node, *l.wire, o);
}

void device::end(link& l, action how) {
  record(l, {.what = how});
  if (l.wire->open()) l.wire->lose();
  l.wire->forget_connection();
  l.wire->take_packets();
  spare_.push_back(l.wire);
  if (current_ == &l) current_ = nullptr;
  links_.remove_if([&l](const link& i) { return &i == &l; });
}

void device::close() {
  if (current_) end(*current_, action::close);
}

void device::disconnect() {
  if (!is_online()) return;
  current_->leaving = true;
  current_->heard_ms = nodes_.now_ms();
  current_->out.emplace_back([this, l = current_](client& c) {
    record(*l, {.what = action::disconnect});
    c.disconnect();
  });
}

uint64_t device::waiting_ms() const {
  const bool waits = current_ && (!is_online() || !unfinished_.empty() || !unconfirmed_.empty());
  return waits ? nodes_.now_ms() - current_->heard_ms : 0;
}

void device::accepted(link& l, bool present) {
  record(l, {.what = action::connack, .present = present});
  l.accepted = true;
  in_doubt_ = false;
  if (!present) {
    unfinished_.clear();
    unreleased_.clear();
    subscribed_.clear();
    unconfirmed_ = {profile_.filters.begin(), profile_.filters.end()};
  }
  for (const auto& [filter, qos] : unconfirmed_) request(filter, qos);
  for (const message& m : unfinished_)  // [MQTT-4.4.0-1]
    m.acknowledged ? send_ack(l, packet_type::pubrel, m.packet_id) : send(l, m, true);
  if (profile_.will_retain) publish(profile_.will_topic, 1, true);  // "online"
}

// -- to the node ----------------------------------------------------------------------------------

void device::send(link& l, const message& m, bool dup) {
  record(l, {.what = action::publish,
             .topic = m.topic,
             .message = m.name,
             .qos = m.qos,
             .retain = m.retain});
  l.out.emplace_back([m, dup](client& c) {
    mqtt::publish p;
    p.topic = m.topic;
    p.payload = m.name;
    p.qos = m.qos;
    p.retain = m.retain;
    p.dup = dup;
    p.packet_id = m.packet_id;
    c.send_publish(p);
  });
}

void device::send_ack(link& l, packet_type type, uint16_t packet_id) {
  l.out.emplace_back([type, packet_id](client& c) { c.ack(type, packet_id); });
}

void device::publish(const std::string& topic, uint8_t qos, bool retain) {
  if (!is_online() || (unfinished_.size() >= window && topic != profile_.will_topic)) return;
  if (waiting_ms() == 0) current_->heard_ms = nodes_.now_ms();
  // The lowest free identifier, so that one which the broker fails to forget is noticed.
  uint16_t packet_id = qos == 0 ? 0 : 1;
  while (std::ranges::count(unfinished_, packet_id, &message::packet_id) > 0) ++packet_id;
  const message m{packet_id, new_name(), topic, qos, retain};
  if (qos > 0) unfinished_.push_back(m);
  send(*current_, m, false);
}

void device::toggle(const std::string& filter, uint8_t qos) {
  if (!is_online() || unconfirmed_.contains(filter)) return;
  if (waiting_ms() == 0) current_->heard_ms = nodes_.now_ms();
  unconfirmed_[filter] = subscribed_.contains(filter) ? std::nullopt : std::optional(qos);
  request(filter, unconfirmed_[filter]);
}

void device::request(const std::string& filter, std::optional<uint8_t> qos) {
  const history::event e{.what = qos ? action::subscribe : action::unsubscribe,
                         .topic = filter,
                         .qos = qos.value_or(0)};
  record(*current_, e);
  current_->requests.push_back(e);
  current_->out.emplace_back(
      [filter, qos](client& c) { qos ? c.subscribe(filter, *qos) : c.unsubscribe(filter); });
}

// -- from the node --------------------------------------------------------------------------------

void device::acknowledged(link& l, const received& r) {
  const auto m = std::ranges::find(unfinished_, r.id, &message::packet_id);
  // The checker rejects an acknowledgement of nothing.
  if (m == unfinished_.end()) return record(l, {.what = action::ack, .message = r.text});
  const bool refused = mqtt::is_error(r.code);
  if (r.type != packet_type::pubcomp)
    record(l, {.what = refused ? action::refuse : action::ack, .message = m->name});
  if (r.type == packet_type::pubrec && !refused) {
    m->acknowledged = true;
    send_ack(l, packet_type::pubrel, r.id);
  } else {
    unfinished_.erase(m);
  }
}

void device::delivered(link& l, const received& r) {
  if (r.qos < 2 || unreleased_.insert(r.id).second)
    record(l, {.what = action::deliver,
               .topic = r.topic,
               .message = message_name(r),
               .qos = r.qos,
               .retain = r.retain,
               .dup = r.dup});
  if (r.qos > 0 && &l == current_)
    send_ack(l, r.qos == 1 ? packet_type::puback : packet_type::pubrec, r.id);
}

void device::take(link& l, const received& r) {
  if (r.type != packet_type::publish) l.heard_ms = nodes_.now_ms();
  switch (r.type) {
    case packet_type::connack:
      if (!mqtt::is_error(r.code)) accepted(l, r.text.ends_with("present"));
      return;
    case packet_type::publish:
      return delivered(l, r);
    case packet_type::pubrel:
      unreleased_.erase(r.id);
      return send_ack(l, packet_type::pubcomp, r.id);
    case packet_type::puback:
    case packet_type::pubrec:
    case packet_type::pubcomp:
      return acknowledged(l, r);
    case packet_type::suback:
    case packet_type::unsuback:
      break;
    default:
      return;
  }
  const bool subscribed = r.type == packet_type::suback;
  const auto asked = std::ranges::find(
      l.requests, subscribed ? action::subscribe : action::unsubscribe, &history::event::what);
  history::event e = asked == l.requests.end() ? history::event() : *asked;
  if (asked != l.requests.end()) l.requests.erase(asked);
  e.what = subscribed ? action::suback : action::unsuback;
  unconfirmed_.erase(e.topic);
  subscribed_.erase(e.topic);
  if (subscribed) subscribed_.insert(e.topic);
  record(l, std::move(e));
}

// The state of QoS 2 belongs to the later connection, so this one stops at the first such message.
void device::take_superseded(link& l, const received& r) {
  if (r.type == packet_type::publish && r.qos == 2) l.has_skipped = true;
  if (r.type == packet_type::publish && r.qos == 1 && !l.has_skipped) delivered(l, r);
  if (r.type == packet_type::puback && r.id == probe_id)
    record(l, {.what = action::ack, .message = l.probe});
}

// False: the node has closed the connection.
bool device::work(link& l) {
  for (received& r : l.wire->take_packets()) l.in.push_back(std::move(r));
  for (; !l.in.empty() && !random_.one_in(5); l.in.pop_front())
    &l == current_ ? take(l, l.in.front()) : take_superseded(l, l.in.front());
  if (!l.wire->open()) return !l.in.empty() && !random_.one_in(4);
  if (&l != current_ && is_online() && !std::exchange(l.probed, true)) {
    l.probe = new_name();
    send(l, {probe_id, l.probe, "all/probe", 1}, false);
  }
  for (; !l.out.empty() && !random_.one_in(5); l.out.pop_front()) l.out.front()(*l.wire);
  return true;
}

void device::work() {
  for (auto at = links_.begin(); at != links_.end();)
    if (link& l = *at++; !work(l)) end(l, action::closed);
}

}  // namespace dunlin::sim
