// Random clients on three reactors that reconnect on any of them. Their history satisfies MQTT, and
// every copy is counted, however the work interleaves.
#include <map>
#include <set>
#include <string>

#include "tests/fakes/random.hpp"
#include "tests/history/check.hpp"
#include "tests/sim/sim_test.hpp"

namespace dunlin::sim {
namespace {

using history::action;
using mqtt::packet_type;
using mqtt::reason;

constexpr int publishers = 3;
constexpr int topics = 4;
constexpr size_t reactors = 3;

std::string topic_of(size_t n) { return "root" + std::to_string(n) + "/x"; }

// A client with a persistent session, whose packets are part of the history.
struct recorded {
  history::events* events = nullptr;
  client* c = nullptr;
  int connections = 0;
  bool ready = false;  // has received its CONNACK

  void record(history::event e) const {
    e.subject = c->id() + "#" + std::to_string(connections);
    events->push_back(std::move(e));
  }
  void connecting() {
    ++connections;
    ready = false;
    record({.what = action::connect, .node = "n1", .expiry_s = 3600});
  }
  void connected(const received& connack) {
    ready = true;
    record({.what = action::connack, .present = connack.text.ends_with("present")});
  }
};

// Publishes with QoS 1 and 2. After a reconnect it sends unacknowledged messages again.
struct publisher : recorded {
  struct in_flight {
    std::string topic, payload;
    uint8_t qos;
    bool released = false;
  };
  int index = 0;
  uint16_t last_id = 0;
  std::map<uint16_t, in_flight> flying;  // identifiers do not wrap in one run, so they are in order
  int next = 0;

  void send(uint16_t id, const in_flight& f, bool dup) {
    if (f.released) return c->ack(packet_type::pubrel, id);
    record({.what = action::publish, .topic = f.topic, .message = f.payload, .qos = f.qos});
    mqtt::publish p;
    p.topic = f.topic;
    p.payload = f.payload;
    p.qos = f.qos;
    p.packet_id = id;
    p.dup = dup;
    c->send_publish(p);
  }
  void publish(const std::string& topic, uint8_t qos, bool retain) {
    const std::string payload = "p" + std::to_string(index) + "." + std::to_string(next++);
    if (qos == 0) {
      record({.what = action::publish, .topic = topic, .message = payload, .retain = retain});
      c->publish(topic, payload, 0, retain);
      return;
    }
    auto& f = flying[++last_id] = {topic, payload, qos};
    send(last_id, f, false);
  }
  void read() {
    for (const auto& r : c->take_packets()) {
      if (r.type == packet_type::connack) {
        connected(r);
        for (const auto& [id, f] : flying) send(id, f, true);
      }
      auto it = flying.find(r.id);
      if (it == flying.end()) continue;
      if (r.type == packet_type::puback || r.type == packet_type::pubrec)
        record({.what = action::ack, .message = it->second.payload});
      if (r.type == packet_type::pubrec) {
        it->second.released = true;
        if (c->open()) c->ack(packet_type::pubrel, r.id);
      }
      if (r.type == packet_type::puback || r.type == packet_type::pubcomp) flying.erase(it);
    }
  }
};

struct subscriber : recorded {
  std::set<uint16_t> qos2_ids;  // received but not released
  std::vector<received> to_ack;

  void read(fakes::seeded_random& random) {
    for (auto& r : c->take_packets()) {
      if (r.type == packet_type::connack) {
        connected(r);
        to_ack.clear();
      }
      if (r.type == packet_type::publish) {
        const bool again = r.qos == 2 && !qos2_ids.insert(r.id).second;
        if (!again && r.payload.starts_with("p")) deliver(r);
      }
      if (r.type == packet_type::publish && r.qos == 0) continue;
      if (r.type == packet_type::publish || r.type == packet_type::pubrel)
        to_ack.push_back(std::move(r));
    }
    while (!to_ack.empty() && !random.one_in(3)) ack_one(random.below(to_ack.size()));
  }
  void ack_one(size_t at) {
    const received r = to_ack[at];
    to_ack.erase(to_ack.begin() + static_cast<long>(at));
    if (!c->open() || !ready) return;
    if (r.type == packet_type::pubrel) {
      qos2_ids.erase(r.id);
      c->ack(packet_type::pubcomp, r.id);
    } else {
      c->ack(r.qos == 1 ? packet_type::puback : packet_type::pubrec, r.id);
    }
  }
  void deliver(const received& r) const {
    record({.what = action::deliver,
            .topic = r.topic,
            .message = r.payload,
            .qos = r.qos,
            .retain = r.retain,
            .dup = r.dup});
  }
  void subscribe(world& w, const std::string& filter, uint8_t qos) const {
    record({.what = action::subscribe, .topic = filter, .qos = qos});
    c->subscribe(filter, qos);
    w.run();
    ASSERT_EQ(c->take_packets().at(0).type, packet_type::suback);
    record({.what = action::suback, .topic = filter, .qos = qos});
  }
};

class RandomSim : public SimTest {
 protected:
  void SetUp() override {
    proto::Limits limits;
    limits.set_output_high_bytes(3000);
    limits.set_output_low_bytes(800);
    limits.set_mailbox_messages_max(60);
    limits.set_receivers_at_once_max(1);
    world& w = start(limits, reactors);
    for (int i = 0; i < publishers; ++i) {
      auto& p = publishers_.emplace_back();
      p.c = &w.make_client("pub" + std::to_string(i), i == 1 ? v311 : v5);
      p.c->auto_ack = false;
      p.index = i;
      p.events = &events_;
      p.connecting();
      w.connect(*p.c, persistent());
      p.read();
    }
    for (int i = 0; i < 3; ++i) {
      auto& s = subscribers_.emplace_back();
      s.c = &w.make_client("sub" + std::to_string(i), i == 1 ? v311 : v5);
      s.c->auto_ack = false;
      s.events = &events_;
      s.connecting();
      w.connect(*s.c, persistent(), static_cast<size_t>(i & 1));
      s.read(random_);
      if (i != 1)
        s.subscribe(w, "+/x", i == 0 ? 1 : 2);
      else
        for (size_t t = 0; t < topics; ++t) s.subscribe(w, topic_of(t), 2);
    }
    noise_ = &w.make_client("GID_noise@@@1");
    w.watch_group("GID_noise");
  }

  void reconnect(client& c) {
    for (auto& p : publishers_)
      if (p.c == &c) p.read(), p.record({.what = action::close}), p.connecting();
    for (auto& s : subscribers_)
      if (s.c == &c) s.read(random_), s.record({.what = action::close}), s.connecting();
    // The old connection may still be open; then this is a takeover.
    const size_t reactor = random_.below(reactors);
    elsewhere_ += &c.connection().reactor() != &world_->reactor(reactor);
    world_->begin_connect(c, persistent(), reactor);
  }
  void disturb(client& c) {
    if (!c.open()) return reconnect(c);
    switch (random_.below(6)) {
      case 0:
        c.lose();
        break;
      case 1:
        c.disconnect();
        break;
      case 2:
        reconnect(c);
        break;
      case 3:
        c.connection().block();
        break;
      default:
        c.connection().unblock();
    }
  }
  // Connects with a clean session, subscribes, shares and leaves. The other clients must not
  // notice.
  void make_noise() {
    client& n = *noise_;
    if (!n.open()) {
      world_->begin_connect(n, {.clean = random_.one_in(2), .expiry_s = 5},
                            random_.below(reactors));
      return;
    }
    switch (random_.below(8)) {
      case 0:
        n.lose();
        break;
      case 1:
        n.subscribe(random_.one_in(2) ? "#" : "$share/g/+/x",
                    static_cast<uint8_t>(random_.below(3)));
        break;
      case 2:
        n.unsubscribe(random_.one_in(2) ? "#" : "$share/g/+/x");
        break;
      case 3:
        n.connection().block();
        break;
      case 4:
        n.connection().unblock();
        break;
      case 5:
        n.send_bytes(std::string_view("\xD0", 1));  // half a packet
        break;
      default:
        n.publish(topic_of(random_.below(topics)), "noise", static_cast<uint8_t>(random_.below(3)),
                  random_.one_in(3));
    }
  }
  void step() {
    world& w = *world_;
    switch (random_.below(12)) {
      case 0:
        if (random_.one_in(6)) disturb(*subscribers_[random_.below(subscribers_.size())].c);
        break;
      case 1:
        if (random_.one_in(6)) disturb(*publishers_[random_.below(publishers)].c);
        break;
      case 2:
        make_noise();
        break;
      case 3:
        if (random_.one_in(4)) w.advance(random_.below(300));
        break;
      case 4:
      case 5:
      case 6:
      case 7: {
        auto& p = publishers_[random_.below(publishers)];
        if (p.c->open() && p.ready && p.flying.size() < 200)
          p.publish(topic_of(random_.below(topics)), static_cast<uint8_t>(random_.below(3)),
                    random_.one_in(10));
        break;
      }
      default:
        w.turn(random_.below(reactors));
    }
    for (auto& p : publishers_) p.c->poll(), p.read();
    for (auto& s : subscribers_) s.c->poll(), s.read(random_);
  }
  // All clients are connected, none is blocked, and every message is acknowledged.
  void settle() {
    world& w = *world_;
    auto back = [&](client& c) {
      c.connection().unblock();
      w.run();
      if (!c.open()) reconnect(c);
      w.run();
    };
    for (int round = 0; round < 400; ++round) {
      bool done = true;
      for (auto& p : publishers_) {
        back(*p.c);
        p.read();
        if (!p.flying.empty()) done = false;
      }
      for (auto& s : subscribers_) {
        back(*s.c);
        s.read(random_);
        while (!s.to_ack.empty()) s.ack_one(0), done = false;
      }
      w.run();
      w.advance(100);
      if (done) return;
    }
    FAIL() << "does not come to rest";
  }

  fakes::seeded_random random_;
  history::events events_;
  std::vector<publisher> publishers_;
  std::vector<subscriber> subscribers_;
  client* noise_ = nullptr;
  size_t elsewhere_ = 0;  // reconnects on another reactor
};

TEST_F(RandomSim, LosesNothingAcknowledgedKeepsOrderAndCountsEveryCopy) {
  SCOPED_TRACE(random_.name());
  for (int round = 0; round < 10; ++round) {
    for (int i = 0; i < 2000; ++i) step();
    settle();
    if (HasFatalFailure()) return;
    ASSERT_EQ(world_->check_identity(), "") << "round " << round;
  }
  events_.push_back({.what = action::end});
  history::report r = history::check(events_, history::mode::mqtt);
  EXPECT_TRUE(r.passed()) << r.text();
  EXPECT_GT(r.counts["acknowledged"], 500u);
  EXPECT_GT(r.counts["deliveries_due"], 1500u);
  EXPECT_GT(elsewhere_, 100u);
}

}  // namespace
}  // namespace dunlin::sim
