#include "tests/history/facts.hpp"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <set>

namespace dunlin::history {
namespace {

std::string_view take_level(std::string_view& rest, bool& more) {
  const size_t slash = rest.find('/');
  const std::string_view level = rest.substr(0, slash);
  more = slash != std::string_view::npos;
  rest.remove_prefix(more ? slash + 1 : rest.size());
  return level;
}

void add_subscription(connection& c, const event& e, moment m) {
  for (subscription& s : c.owner->subscriptions)
    if (s.text == e.topic && e.qos < s.qos) s.revoked = std::min(s.revoked, m);
  subscription s{.on = &c, .text = e.topic, .filter = e.topic, .qos = e.qos, .sent = m};
  s.shared = e.topic.starts_with("$share/");
  if (s.shared) s.filter = e.topic.substr(e.topic.find('/', sizeof "$share") + 1);
  c.owner->subscriptions.push_back(std::move(s));
}

void update_subscriptions(connection& c, const event& e, moment m) {
  for (subscription& s : c.owner->subscriptions) {
    if (s.text != e.topic) continue;
    if (e.what == action::suback && s.on == &c && s.granted == never) s.granted = m, s.qos = e.qos;
    if (e.what == action::unsubscribe) s.revoked = std::min(s.revoked, m);
    if (e.what == action::unsuback && s.revoked < m) s.gone = std::min(s.gone, m);
  }
}

}  // namespace

bool matches(std::string_view filter, std::string_view topic) {
  if (topic.starts_with('$') && !filter.starts_with('$')) return false;
  bool filter_goes_on = true, topic_goes_on = true;
  while (filter_goes_on) {
    const std::string_view wanted = take_level(filter, filter_goes_on);
    if (wanted == "#") return true;
    if (!topic_goes_on) return false;
    if (take_level(topic, topic_goes_on) != wanted && wanted != "+") return false;
  }
  return !topic_goes_on;
}

std::string_view p2p_receiver(std::string_view topic) {
  bool more = false;
  take_level(topic, more);
  return take_level(topic, more) == "p2p" ? topic : std::string_view();
}

absl::Status facts::read() {
  if (all_.empty() || all_.back().what != action::end)
    return absl::InvalidArgumentError("the history is incomplete: its last event is not `end`");
  for (moment m = 0; m < all_.size(); ++m) {
    const std::string error = m > 0 && ms(m) < ms(m - 1) ? "time goes backwards" : add(m);
    if (!error.empty()) return absl::InvalidArgumentError(to_text(at(m)) + ": " + error);
  }
  for (auto& [id, c] : clients) link_sessions(c);
  return absl::OkStatus();
}

bool facts::has_fault(std::initializer_list<std::string_view> kinds, uint64_t from_ms,
                      uint64_t to_ms, std::string_view node) const {
  return std::any_of(faults.begin(), faults.end(), [&](const fault& f) {
    return f.begin_ms <= to_ms && from_ms <= f.end_ms && (node.empty() || f.node == node) &&
           std::find(kinds.begin(), kinds.end(), f.kind) != kinds.end();
  });
}

const message* facts::find_message(const std::string& name) const {
  const auto known = messages_.find(name);
  return known == messages_.end() ? nullptr : known->second;
}

std::string facts::add(moment m) {
  static const std::set<std::string> kinds{"kill",    "stop", "wipe",  "pause",    "partition",
                                           "isolate", "cut",  "reset", "slow_disk"};
  const event& e = at(m);
  switch (e.what) {
    case action::end:
      return {};
    case action::retained:
      probes.push_back(m);
      return {};
    case action::fault:
      faults.push_back({.kind = e.kind, .node = e.subject, .begin_ms = e.ms});
      return kinds.contains(e.kind) ? "" : "unknown kind of fault";
    case action::heal:
      for (fault& f : faults)
        if (f.node == e.subject && (e.kind.empty() || f.kind == e.kind))
          f.end_ms = std::min(f.end_ms, e.ms);
      return {};
    case action::connect:
      return add_connect(m);
    default:
      const auto known = connections_.find(e.subject);
      if (known == connections_.end()) return "this connection has no `connect`";
      return known->second->end == never ? add_to(*known->second, m) : "this connection has ended";
  }
}

std::string facts::add_connect(moment m) {
  const event& e = at(m);
  const std::string id = e.subject.substr(0, e.subject.rfind('#'));
  client& owner = clients[id];
  owner.id = id;
  connection* former = owner.connections.empty() ? nullptr : &owner.connections.back();
  connection& c = owner.connections.emplace_back();
  if (former) former->next = &c;
  c.name = e.subject;
  c.node = e.node;
  c.owner = &owner;
  c.clean = e.clean;
  c.expiry_s = e.expiry_s;
  c.will_delay_s = std::min(e.delay_s, e.expiry_s);  // [MQTT-3.1.2-8]
  c.connect = c.served = c.waiting["CONNECT"] = m;
  if (!connections_.emplace(e.subject, &c).second) return "this connection exists already";
  if (e.message.empty()) return {};
  if (messages_.contains(e.message)) return "a will needs a name of its own";
  add_message(c, m);
  messages.back().is_will = true;
  c.will = &messages.back();
  return {};
}

std::string facts::add_to(connection& c, moment m) {
  const event& e = at(m);
  const auto known = messages_.find(e.message);
  message* named = known == messages_.end() ? nullptr : known->second;
  switch (e.what) {
    case action::connack:
      c.connack = m;
      c.present = e.present;
      for (connection& other : c.owner->connections)
        if (other.connack < c.connect) other.superseded = std::min(other.superseded, m);
      return add_answer(c, "CONNECT", m);
    case action::subscribe:
      add_subscription(c, e, m);
      c.waiting["SUBSCRIBE " + e.topic] = m;
      return {};
    case action::unsubscribe:
      update_subscriptions(c, e, m);
      c.waiting["UNSUBSCRIBE " + e.topic] = m;
      return {};
    case action::suback:
    case action::unsuback:
      update_subscriptions(c, e, m);
      return add_answer(c, (e.what == action::suback ? "SUBSCRIBE " : "UNSUBSCRIBE ") + e.topic, m);
    case action::publish:
      if (e.qos > 0) c.waiting["PUBLISH " + e.message] = m;
      return add_message(c, m);
    case action::ack:
      if (named) named->acknowledged = std::min(named->acknowledged, m);
      return add_answer(c, "PUBLISH " + e.message, m);
    case action::refuse:
      c.waiting.erase("PUBLISH " + e.message);
      return {};
    case action::deliver:
      c.owner->deliveries.push_back({&c, named, m});
      if (named) named->first_delivered = std::min(named->first_delivered, m);
      if (named && !e.retain) c.owner->arrived.emplace(named, m);
      if (named && !e.retain && e.qos == 2) c.owner->at_qos2.emplace(named, m);
      return {};
    case action::disconnect:
      c.disconnect = m;
      return {};
    default:
      c.end = m;
      c.closed_by_broker = e.what == action::closed;
      return {};
  }
}

std::string facts::add_message(connection& c, moment m) {
  const event& e = at(m);
  if (e.message.empty()) return "a message needs a name";
  message*& known = messages_[e.message];
  if (!known)
    known = &messages.emplace_back(message{.name = e.message,
                                           .topic = e.topic,
                                           .from = &c,
                                           .qos = e.qos,
                                           .retain = e.retain,
                                           .empty = e.empty,
                                           .sent = m});
  ++known->transmissions;
  known->last_sent = m;
  known->nodes.insert(c.node);
  return known->from->owner == c.owner && known->topic == e.topic ? "" : "this name is taken";
}

std::string facts::add_answer(connection& c, const std::string& request, moment m) {
  const auto asked = c.waiting.extract(request);
  if (!asked) return "an answer without a request";
  c.served = std::max(c.served, asked.mapped());
  answers.push_back({&c, asked.mapped(), m});
  return {};
}

// A CONNECT without a CONNACK may or may not have taken effect. So it counts for `session_ends`,
// which says what the broker may do, and not for `session_begins`, which says what it must.
void facts::link_sessions(client& c) const {
  moment begins = 0;
  bool has_ended = false;
  for (connection& i : c.connections) {
    if (i.accepted() && (i.clean || (has_ended && !i.present))) begins = i.connect;
    if (i.accepted()) has_ended = i.expiry_s == 0;
    i.session_begins = begins;
  }
  moment resumed = never;  // the next CONNACK
  for (auto i = c.connections.rbegin(); i != c.connections.rend(); ++i) {
    const moment next = i->next ? i->next->connect : never;
    const moment left = std::min({i->disconnect, i->end, next});
    if (i->next) i->session_ends = i->next->clean ? next : i->next->session_ends;
    if (left != never && ms(resumed) >= ms(left) + uint64_t{i->expiry_s} * 1000)
      i->session_ends = left;
    if (i->accepted()) resumed = i->connack;
  }
}

}  // namespace dunlin::history
