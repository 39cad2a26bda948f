// Three or four nodes with disks are killed, stand still or are cut off, while clients with stored
// sessions go from node to node. All that is acknowledged has to arrive.
//
//   SIM_SEEDS=300 random_away_sim_test     300 runs, each with another seed
//   DUNLIN_SEED=7 random_away_sim_test     one run again
#include <gtest/gtest.h>

#include <cstdlib>
#include <iostream>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/nodes.hpp"

namespace dunlin::sim {
namespace {

constexpr size_t subscriber_count = 5;

struct subscriber {
  client* c;
  size_t node = 0;
  bool ready = false;  // it has CONNACK, and SUBACK if it has asked
  uint64_t back_ms = 0;
  std::set<std::string> due = {}, got = {};
};
struct sent_message {
  std::string payload;
  size_t to;  // subscriber_count: all
};
struct publisher {
  client* c;
  std::map<uint16_t, sent_message> flying = {};
};

std::vector<size_t> reactors(uint64_t seed) {
  return seed % 2 ? std::vector<size_t>{1, 3, 2} : std::vector<size_t>{1, 2, 1, 1};
}

class simulation {
 public:
  explicit simulation(uint64_t seed)
      : random_(seed), nodes_(random_, reactors(seed), {}, proto::Store{}) {
    for (size_t i = 0; i < nodes_.size(); ++i)
      publishers_.push_back({&nodes_.make_client("p" + std::to_string(i))});
    for (size_t i = 0; i < subscriber_count; ++i)
      subscribers_.push_back({&nodes_.make_client(
          "s" + std::to_string(i), i % 2 ? mqtt::version::v5 : mqtt::version::v311)});
    rest(2000);
  }

  // Empty when every message has come.
  std::string round() {
    story_.clear();
    work(random_.below(100));
    const size_t node = random_.below(nodes_.size());
    if (random_.one_in(8))
      kill_all();
    else
      random_.one_in(3) ? silence(node) : kill(node);
    rest(15'000);
    for (subscriber& s : subscribers_) {
      if (!s.ready) return s.c->id() + " cannot connect" + story_;
      for (const std::string& payload : std::exchange(s.due, {}))
        if (!s.got.contains(payload)) return s.c->id() + " lacks " + payload + story_;
    }
    for (const publisher& p : publishers_)
      if (!p.flying.empty()) return p.c->id() + " has no answer" + story_;
    for (size_t i = 0; i < nodes_.size(); ++i)
      if (const auto fault = nodes_[i].check_identity(); !fault.empty()) return fault + story_;
    return {};
  }

  size_t kills = 0, acknowledged = 0;

 private:
  void note(const std::string& what, size_t node) {
    story_ += "\n" + std::to_string(nodes_.now_ms()) + " " + what + " n" + std::to_string(node);
  }
  void kill(size_t node) {
    note("kill", node);
    nodes_.kill(node);
    ++kills;
    work(random_.below(150));
    note("start", node);
    nodes_.start(node);
    work(100);
  }
  void kill_all() {
    note("kill all", 0);
    for (size_t i = 0; i < nodes_.size(); ++i, ++kills) nodes_.kill(i);
    nodes_.advance(1000);
    for (size_t i = 0; i < nodes_.size(); ++i) nodes_.start(i);
    work(100);
  }
  void silence(size_t node) {
    rest(5000);
    const bool cut = random_.one_in(2);
    note(cut ? "cut" : "pause", node);
    const size_t with = random_.below(nodes_.size());  // is on its side of the cut
    const auto each_link = [&](void (nodes::*f)(size_t, size_t)) {
      for (size_t other = 0; other < nodes_.size(); ++other)
        for (const size_t own : std::set{node, with})
          if (other != node && other != with) (nodes_.*f)(own, other);
    };
    if (cut) note("cut", with);
    cut ? each_link(&nodes::cut) : nodes_.pause(node);
    const bool is_short = random_.one_in(2);  // not every node may notice it
    work(is_short ? 20 + random_.below(120) : 300);
    if (!is_short && random_.one_in(2)) rest(70'000);
    work(50);
    note("back", node);
    cut ? each_link(&nodes::heal) : nodes_.go_on(node);
    work(150);
    rest(5000);
  }

  void work(size_t steps) {
    for (; steps > 0; --steps) {
      if (subscriber& s = subscribers_[random_.below(subscriber_count)];
          random_.one_in(6) && s.ready && s.c->open()) {
        note(s.c->id() + " leaves", s.node);
        s.c->lose();
        s.back_ms = nodes_.now_ms() + random_.below(1500);
      }
      publish(publishers_[random_.below(publishers_.size())]);
      nodes_.advance(random_.below(40));
      read();
    }
  }
  void rest(uint64_t ms) {
    for (uint64_t passed = 0; passed < ms; passed += 100) {
      nodes_.advance(100);
      read();
    }
  }

  void publish(publisher& p) {
    if (!p.c->open() || p.flying.size() > 50) return;
    const size_t to = random_.below(subscriber_count + 1);
    const std::string topic =
        to == subscriber_count ? "all/1"
                               : (random_.one_in(2) ? "x/p2p/" : "own/") + subscribers_[to].c->id();
    const std::string payload = topic + " of " + p.c->id() + " at " +
                                std::to_string(nodes_.now_ms()) + " #" +
                                std::to_string(published_++);
    p.flying[p.c->publish(topic, payload, 1)] = {payload, to};
  }

  bool serves(size_t node) { return nodes_.runs(node) && nodes_[node].others().is_ready(); }
  void read() {
    for (size_t node = 0; node < nodes_.size(); ++node) read(publishers_[node], node);
    for (subscriber& s : subscribers_) read(s);
  }
  void read(publisher& p, size_t node) {
    for (const received& r : p.c->take_packets()) {
      const auto m = p.flying.extract(r.id);
      if (!m || mqtt::is_error(r.code)) continue;
      ++acknowledged;
      for (size_t i = 0; i < subscriber_count; ++i)
        if (m.mapped().to == i || m.mapped().to == subscriber_count)
          subscribers_[i].due.insert(m.mapped().payload);
    }
    if (p.c->open()) return;
    p.flying.clear();
    if (serves(node)) nodes_.begin_connect(node, *p.c);
  }
  void read(subscriber& s) {
    for (const received& r : s.c->take_packets()) {
      if (r.type == mqtt::packet_type::publish) {
        s.got.insert(r.payload);
        continue;
      }
      note(s.c->id() + " " + r.text, s.node);
      s.ready = r.type == mqtt::packet_type::suback || r.text.ends_with("present");
      const std::string own = "own/" + s.c->id();
      if (r.type == mqtt::packet_type::connack && !s.ready && s.c->open())
        s.c->subscribe({{own, {.qos = 1}}, {"all/#", {.qos = 1}}});
    }
    if (s.c->open()) return;
    s.ready = false;
    s.node = random_.below(nodes_.size());
    if (nodes_.now_ms() < s.back_ms || !serves(s.node)) return;
    note(s.c->id() + " connects", s.node);
    nodes_.begin_connect(s.node, *s.c, {.clean = false, .expiry_s = 3600});
  }

  fakes::seeded_random random_;
  nodes nodes_;
  std::vector<publisher> publishers_;  // one at each node
  std::vector<subscriber> subscribers_;
  size_t published_ = 0;
  std::string story_;  // of the round
};

TEST(RandomAway, EveryAcknowledgedMessageReachesEveryStoredSession) {
  const char* given = std::getenv("SIM_SEEDS");
  fakes::seeded_random first;
  size_t kills = 0;
  for (int i = 0; i < (given ? std::atoi(given) : 4); ++i) {
    const uint64_t seed = i == 0 ? first.seed() : first.below(1'000'000'000);
    simulation s(seed);
    std::string fault;
    for (int round = 0; round < 10 && fault.empty(); ++round) fault = s.round();
    if (fault.empty() && s.acknowledged < 500) fault = "too few messages";
    EXPECT_TRUE(fault.empty()) << "DUNLIN_SEED=" << seed << ": " << fault;
    kills += s.kills;
  }
  std::cout << kills << " nodes were killed\n";
}

}  // namespace
}  // namespace dunlin::sim
