// Random operations, each done to the model and to the node.
#include "tests/model/driver.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "broker/access/roles.hpp"
#include "broker/node/guard_hooks.hpp"

namespace dunlin::model {

using mqtt::packet_type;
using mqtt::reason;
using mqtt::version;

namespace {

constexpr uint32_t v3_expiry_s = 7 * 24 * 3600;
constexpr size_t big = 900, packet_max = 400;

std::string hex(unsigned n) {
  char text[4];
  std::snprintf(text, sizeof text, "%02X", n);
  return text;
}

}  // namespace

driver::driver(uint64_t seed, size_t nodes)
    : seed_(seed),
      random_(seed),
      nodes_(random_, std::vector<size_t>(nodes, 1 + seed % 2)),
      model_(nodes_.now_ms()) {
  nodes_.net().set_delay_max(0);
  nodes_.set_step(50);
  constexpr version versions[] = {version::v5,  version::v311, version::v5,
                                  version::v31, version::v5,   version::v311};
  for (size_t i = 0; i < std::size(versions); ++i) {
    auto& a = actors_.emplace_back();
    a.c = &nodes_.make_client("c" + std::to_string(i), versions[i]);
    a.prompt = a.c->auto_ack = i < 4;
  }
}

std::string driver::run(size_t steps) {
  for (size_t i = 0; i < steps; ++i) {
    step();
    nodes_.run();
    std::string fault = compare();
    for (size_t n = 0; n < nodes_.size() && fault.empty(); ++n) fault = nodes_[n].check_identity();
    if (!fault.empty()) return report(i, fault);
  }
  return "";
}

uint64_t driver::forwarded() {
  uint64_t n = 0;
  for (size_t i = 0; i < nodes_.size(); ++i)
    n += nodes_[i].total([](const metrics::counters& c) -> auto& { return c.forwarded; });
  return n;
}

void driver::step() {
  actor& a = actors_[random_.below(actors_.size())];
  if (random_.one_in(20)) return advance();
  if (rights_change_ && random_.one_in(30)) return change_rights();
  if (store_ && random_.one_in(60) && model_.crash_is_certain()) return restart();
  if (!model_.connected(a.id())) return connect(a);
  step_connected(a);
}

void driver::step_connected(actor& a) {
  switch (random_.below(20)) {
    case 0:
      return random_.one_in(3) ? connect(a) : disconnect(a);
    case 1:
      return lose(a);
    case 2:
    case 3:
    case 4:
      return subscribe(a);
    case 5:
    case 6:
      return unsubscribe(a);
    case 7:
      return ping(a);
    case 8:
    case 9:
    case 10:
      if (!a.prompt && !a.to_release.empty()) return send_again_or_release(a);
      [[fallthrough]];
    case 11:
    case 12:
    case 13:
      if (!a.prompt) return acknowledge(a);
      [[fallthrough]];
    default:
      return publish_some(a);
  }
}

// -- connections ----------------------------------------------------------------

connection driver::random_connection(actor& a) {
  connection c;
  c.v5 = a.v5();
  c.clean_start = random_.one_in(4);
  c.prompt = a.prompt;
  c.expiry_s = a.v5() ? any<uint32_t>({0, 7, 61, 100'001}) : c.clean_start ? 0 : v3_expiry_s;
  // Only one client at a time: two must not be lost at the same moment.
  if (&a == &actors_[0] && random_.one_in(2)) c.keep_alive_s = any<uint32_t>({3, 21});
  // Which messages fit into a small window depends on the order of topics, which only one shard
  // fixes.
  if (small_window(a)) c.receive_max = 1 + random_.below(4);
  if (a.prompt && a.v5() && random_.one_in(3)) c.payload_max = packet_max;
  // Clients that are disconnected together would publish their wills in any order.
  if (!rights_change_ && !store_ && random_.one_in(2)) {
    will& w = c.last_will.emplace();
    w.what = {"w/" + a.id(), "will" + std::to_string(++next_payload_),
              static_cast<int>(random_.below(3)), random_.one_in(3)};
    if (a.v5()) w.delay_s = any<uint32_t>({0, 0, 5, 33});
    if (!a.prompt) w.what.qos = 0;  // it may get its own will, or not
    // A timer publishes the will at an odd second, at most a tick late. So it does not expire at an
    // even second, when the deliveries are compared.
    if (a.v5() && random_.one_in(3))
      w.what.expiry_s = w.delay_s ? any<uint32_t>({10, 102}) : any<uint32_t>({9, 101});
  }
  return c;
}

void driver::connect(actor& a) {
  const connection c = random_connection(a);
  caf::intrusive_ptr<fakes::fake_connection> old;
  if (a.c->open()) old.reset(&a.c->connection());
  sim::connect_options o{.clean = c.clean_start,
                         .keep_alive_s = static_cast<uint16_t>(c.keep_alive_s)};
  if (a.v5()) {
    o.expiry_s = c.expiry_s;
    if (c.receive_max < 65'535) o.receive_max = static_cast<uint16_t>(c.receive_max);
    if (c.payload_max) o.packet_max = static_cast<uint32_t>(*c.payload_max);
  }
  if (c.last_will) {
    const message& m = c.last_will->what;
    auto& w = o.will.emplace();
    w.topic = m.topic, w.payload = m.payload;
    w.qos = static_cast<uint8_t>(m.qos), w.retain = m.retain;
    w.delay_interval_s = c.last_will->delay_s;
    w.props.message_expiry_interval = m.expiry_s;
  }
  note(a.id() + (old ? " takes over" : " connects") + (c.clean_start ? ", clean" : "") +
       ", expiry " + std::to_string(c.expiry_s) + ", receive max " + std::to_string(c.receive_max) +
       (c.payload_max ? ", small packets" : "") +
       (c.keep_alive_s ? ", keep-alive " + std::to_string(c.keep_alive_s) : "") +
       (c.last_will ? ", will q" + std::to_string(c.last_will->what.qos) + " delay " +
                          std::to_string(c.last_will->delay_s)
                    : ""));
  const size_t node = random_.below(nodes_.size());
  if (nodes_.size() > 1) history_.back() += ", at n" + std::to_string(node);
  nodes_.begin_connect(node, *a.c, o);
  const bool present = model_.connect(a.id(), c);
  if (!present) a.to_release.clear(), a.packet_ids.clear();
  a.answers.insert(std::string("connack 00") +
                   (present && a.c->version() != version::v31 ? " present" : ""));
  nodes_.run();
  if (old && !old->closed()) note("(the old connection of " + a.id() + " is still open)");
}

void driver::disconnect(actor& a) {
  const bool with_will = a.v5() && random_.one_in(3);
  std::optional<uint32_t> expiry;
  // The expiry may not be raised from 0, which is a protocol error. It may always become 0.
  if (a.v5() && random_.one_in(4)) expiry = 0;
  note(a.id() + " disconnects" + (with_will ? ", with its will" : "") +
       (expiry ? ", expiry now 0" : ""));
  a.c->disconnect(with_will ? reason::disconnect_with_will : reason::success, expiry);
  model_.disconnect(a.id(), with_will, expiry);
}

void driver::lose(actor& a) {
  note(a.id() + " is lost");
  a.c->lose();
  model_.lose(a.id());
}

void driver::ping(actor& a) {
  note(a.id() + " pings");
  a.c->ping();
  a.answers.insert("pingresp");
  model_.heard_from(a.id());
}

void driver::advance() {
  const size_t rounds = random_.one_in(10) ? 10 + random_.below(40) : 1 + random_.below(3);
  note("time: " + std::to_string(2 * rounds) + " s");
  for (size_t i = 0; i < rounds; ++i) {
    const bool before = model_.connected(actors_[0].id());
    nodes_.advance(2000);
    model_.advance(nodes_.now_ms());
    if (before && !model_.connected(actors_[0].id())) actors_[0].answers.insert("disconnect 8D");
  }
}

void driver::restart() {
  note("the node crashes and starts again");
  ++restarts_;
  if (store_) store_->hold();
  // The clock of each node begins at the same moment, while the time of day goes on.
  auto next = std::make_unique<fakes::fake_store>(disk_, static_cast<int64_t>(nodes_.now_ms()));
  store_ = next.get();
  nodes_.replace(
      std::make_unique<sim::world>(proto::Limits(), nodes_[0].reactors(), false, std::move(next)));
  model_.crash();
  for (actor& a : actors_) a.to_release.clear(), a.packet_ids.clear();
}

// -- rights ---------------------------------------------------------------------

void driver::change_rights() {
  std::vector<right> all{{"#"}, {"$x/#"}, {"$q/#"}};
  std::string what = "nobody may any more";
  for (size_t n = random_.below(3); n > 0; --n) {
    right& r = all.emplace_back();
    r.filter = any<const char*>({"a/b", "+/b", "b/#", "$x/#", "a/+/c", "home/#", "+"});
    r.allows = false;
    r.publish = random_.one_in(2);
    r.subscribe = !r.publish || random_.one_in(2);
    what += " " + r.filter + (r.publish ? " p" : "") + (r.subscribe ? " s" : "");
  }
  note(what);
  access::role_lines lines{.name = "anonymous", .any_client_id = true};
  for (const right& r : all) lines.rights.push_back({r.filter, r.allows, r.publish, r.subscribe});
  const auto table =
      std::make_shared<access::role_table>(std::vector<access::role_lines>{std::move(lines)}, true);
  nodes_[0].change_settings([&](settings& s) {
    s.roles = table;
    s.purges_on_reload = true;  // the model deletes forbidden messages, as a revoked grant does
  });
  check_rights(nodes_[0].dir());
  std::vector<actor*> connected;
  for (actor& a : actors_)
    if (model_.connected(a.id())) connected.push_back(&a);
  model_.change_rights(std::move(all));
  for (actor* a : connected)
    if (!model_.connected(a->id()) && a->v5()) a->answers.insert("disconnect 87");
}

// -- subscriptions --------------------------------------------------------------

void driver::subscribe(actor& a) {
  const std::string shared = (&a - &actors_[0]) % 2 ? "$share/odd/$q/#" : "$share/even/$q/+";
  std::vector<mqtt::subscribe_entry> entries;
  std::deque<std::string> filters;
  std::string answer = "suback";
  const std::optional<uint32_t> id =
      a.v5() && random_.one_in(2) ? std::optional<uint32_t>(1 + random_.below(300)) : std::nullopt;
  std::string what = a.id() + " subscribes";
  for (size_t n = 1 + random_.below(3); n > 0; --n) {
    const bool share = a.prompt && random_.one_in(5);
    filters.push_back(
        share ? shared
              : any<const char*>({"a", "a/b", "a/c", "a/b/c", "#", "+", "a/#", "+/b", "a/+", "+/+",
                                  "a/+/c", "b/#", "$x/#", "$x/y", "/", "+/", "w/#", "w/c0"}));
    // The same filter twice in one packet: its retained messages start again, so they come once.
    if (std::find(filters.begin(), filters.end() - 1, filters.back()) != filters.end() - 1) {
      filters.pop_back();
      continue;
    }
    subscription s{.qos = static_cast<int>(random_.below(3)), .id = id.value_or(0)};
    if (a.v5()) {
      s.no_local = !share && random_.one_in(3);
      s.retain_as_published = random_.one_in(3);
      // With a small window the pages of retained messages wait for acknowledgements.
      s.retain_handling = small_window(a) ? 2 : static_cast<int>(random_.below(3));
    }
    entries.push_back({filters.back(),
                       {.qos = static_cast<uint8_t>(s.qos),
                        .no_local = s.no_local,
                        .retain_as_published = s.retain_as_published,
                        .retain_handling = static_cast<uint8_t>(s.retain_handling)}});
    const bool allowed = model_.may_subscribe(filters.back());
    constexpr unsigned v3_failure = 0x80, not_authorized = 0x87;
    answer += " " + hex(allowed  ? static_cast<unsigned>(s.qos)
                        : a.v5() ? not_authorized
                                 : v3_failure);
    what += " " + filters.back() + " q" + std::to_string(s.qos) + (s.no_local ? " nl" : "") +
            (s.retain_as_published ? " rap" : "") + " rh" + std::to_string(s.retain_handling);
    if (allowed) model_.subscribe(a.id(), filters.back(), s);
  }
  note(what + (id ? " id " + std::to_string(*id) : ""));
  a.c->subscribe(entries, id);
  a.answers.insert(answer);
  model_.heard_from(a.id());
}

void driver::unsubscribe(actor& a) {
  const std::string filter = any<const char*>(
      {"a", "a/b", "#", "a/#", "+/b", "+/+", "a/+", "$share/odd/$q/#", "$share/even/$q/+", "w/#"});
  note(a.id() + " unsubscribes " + filter);
  a.c->unsubscribe(filter);
  const bool was = model_.unsubscribe(a.id(), filter);
  a.answers.insert(!a.v5() ? "unsuback" : was ? "unsuback 00" : "unsuback 11");
  model_.heard_from(a.id());
}

// -- publishing -----------------------------------------------------------------

message driver::random_message() {
  message m;
  m.topic = any<const char*>({"a", "a/b", "a/c", "a/b/c", "b/b", "b", "/", "$x/y", "$q/a", "$q/b",
                              "home/p2p/c1", "home/p2p/c5"});
  const bool p2p = m.topic.rfind("home", 0) == 0;
  if (!model_.shared_is_certain(m.topic)) m.topic = "a/b";
  m.payload = "n" + std::to_string(++next_payload_);
  m.qos = static_cast<int>(random_.below(3));
  m.retain = !p2p && m.topic[0] != '$' && random_.one_in(4);
  if (m.retain && random_.one_in(5)) m.payload.clear();
  if (m.topic[0] != '$' && random_.one_in(10)) m.payload.append(big, 'x');
  return m;
}

// Publishes several messages in one read, which keep their order, with DISCONNECT last. Not if a
// message goes to the publisher itself: it may or may not arrive before the connection ends.
void driver::publish_some(actor& a) {
  bool its_own = false;
  for (size_t n = 1 + random_.below(3); n > 0; --n) its_own |= model_.receives(a.id(), publish(a));
  if (its_own || !random_.one_in(10)) return;
  a.answers_optional = true;
  disconnect(a);
}

// Returns the topic.
std::string driver::publish(actor& a) {
  message m = random_message();
  if (a.v5() && random_.one_in(4)) m.expiry_s = any<uint32_t>({3, 15, 1001});
  const uint16_t id = m.qos ? ++a.last_id : uint16_t{0};
  note(a.id() + " publishes " + m.topic + " " + m.payload.substr(0, 8) +
       (m.payload.size() > big ? "(big)" : "") + " q" + std::to_string(m.qos) +
       (m.retain ? " retain" : "") + (m.expiry_s ? " expiry " + std::to_string(*m.expiry_s) : ""));
  publish_as(a, m, id, false);
  if (!model_.may_publish(m.topic)) {
    expect_refusal(a, m, id);
    return m.topic;
  }
  if (m.qos == 2)
    model_.publish_once(a.id(), id, m);
  else
    model_.publish(a.id(), m);
  if (m.qos == 2 && a.prompt) model_.release(a.id(), id);
  if (m.qos == 2 && !a.prompt) a.to_release.push_back({id, m});
  expect_answers(a, m, id);
  return m.topic;
}

void driver::publish_as(actor& a, const message& m, uint16_t packet_id, bool dup) {
  mqtt::publish p;
  p.topic = m.topic;
  p.payload = m.payload;
  p.qos = static_cast<uint8_t>(m.qos);
  p.retain = m.retain;
  p.dup = dup;
  p.packet_id = packet_id;
  p.props.message_expiry_interval = m.expiry_s;
  a.c->send_publish(p);
  model_.heard_from(a.id());
}

void driver::expect_answers(actor& a, const message& m, uint16_t packet_id) {
  const std::string id = std::to_string(packet_id);
  if (m.qos == 1) a.answers.insert("puback " + id);
  if (m.qos == 2) a.answers.insert("pubrec " + id);
  if (m.qos == 2 && a.prompt) a.answers.insert("pubcomp " + id);
}

// Version 3 has no answer that refuses a message.
void driver::expect_refusal(actor& a, const message& m, uint16_t packet_id) {
  if (!a.v5()) return expect_answers(a, m, packet_id);
  if (m.qos)
    a.answers.insert((m.qos == 1 ? "puback " : "pubrec ") + std::to_string(packet_id) + " 87");
}

// Sends a QoS 2 message again that is not released, perhaps on a later connection. It must not
// count as a second message.
void driver::send_again_or_release(actor& a) {
  const unreleased u = a.to_release.front();
  if (random_.one_in(2)) {
    note(a.id() + " sends " + std::to_string(u.packet_id) + " again");
    publish_as(a, u.what, u.packet_id, true);
    model_.publish_once(a.id(), u.packet_id, u.what);
    return expect_answers(a, u.what, u.packet_id);
  }
  note(a.id() + " releases " + std::to_string(u.packet_id));
  a.to_release.pop_front();
  a.c->ack(packet_type::pubrel, u.packet_id);
  a.answers.insert("pubcomp " + std::to_string(u.packet_id));
  model_.release(a.id(), u.packet_id);
  model_.heard_from(a.id());
}

void driver::acknowledge(actor& a) {
  const auto due = model_.next_ack(a.id());
  if (due.what == server::next::none) return;
  const uint16_t id = a.packet_ids[due.serial];
  const auto type = due.what == server::next::puback   ? packet_type::puback
                    : due.what == server::next::pubrec ? packet_type::pubrec
                                                       : packet_type::pubcomp;
  note(a.id() + " acknowledges " + std::to_string(id) + " with packet type " +
       std::to_string(static_cast<int>(type)));
  a.c->ack(type, id);
  model_.acknowledge(a.id());
  model_.heard_from(a.id());
}

}  // namespace dunlin::model
