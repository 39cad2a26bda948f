// A node that crashes at random moments, with a disk that is sometimes slow. Every subscriber with
// a persistent session gets each message that was acknowledged, in order, and so does a group of
// them.
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/fakes/random.hpp"
#include "tests/sim/stored_fixture.hpp"

namespace dunlin::sim {
namespace {

using mqtt::packet_type;

struct publisher {
  std::string id;
  client* c = nullptr;
  bool ready = false;
  uint16_t last = 0;
  std::map<uint16_t, std::pair<std::string, std::string>> flying = {};  // topic, payload
  std::map<std::string, std::set<int>> acknowledged = {};               // by topic

  void send(uint16_t packet_id, bool dup) {
    mqtt::publish p;
    p.topic = flying[packet_id].first;
    p.payload = flying[packet_id].second;
    p.qos = 1;
    p.packet_id = packet_id;
    p.dup = dup;
    c->send_publish(p);
  }
  void publish(const std::string& topic) {
    ++last;
    flying[last] = {topic, std::to_string(last)};
    send(last, false);
  }
  void read() {
    for (const received& r : c->take_packets()) {
      if (r.type == packet_type::connack) {
        ready = true;
        for (const auto& [packet_id, m] : flying) send(packet_id, true);
      }
      const auto it = flying.find(r.id);
      if (r.type != packet_type::puback || it == flying.end()) continue;
      acknowledged[it->second.first].insert(std::stoi(it->second.second));
      flying.erase(it);
    }
  }
};

struct subscriber {
  std::string id, filter;
  client* c = nullptr;
  std::map<std::string, std::set<int>> got = {};  // by topic
  std::vector<uint16_t> unacknowledged = {};
  std::string fault = {};

  void read(fakes::seeded_random& random) {
    for (const received& r : c->take_packets()) {
      if (r.type == packet_type::connack) unacknowledged.clear();
      if (r.type == packet_type::connack && r.text != "connack 00 present") fault = id + " is new";
      if (r.type != packet_type::publish) continue;
      const int number = std::stoi(r.payload);
      auto& before = got[r.topic];
      if (!filter.starts_with("$share") && !before.contains(number) && !before.empty() &&
          number < *before.rbegin())
        fault = id + ": " + r.topic + " " + r.payload + " came late";
      before.insert(number);
      unacknowledged.push_back(r.id);
    }
    while (c->open() && !unacknowledged.empty() && !random.one_in(4)) {
      c->ack(packet_type::puback, unacknowledged.front());
      unacknowledged.erase(unacknowledged.begin());
    }
  }
};

class RandomCrashSim : public StoredSim {
 protected:
  void join(publisher& p, size_t reactor) {
    p.ready = false;
    p.c = &world_->make_client(p.id);
    p.c->auto_ack = false;
    world_->connect(*p.c, {}, reactor);
  }
  void join(subscriber& s, size_t reactor) {
    s.c = &world_->make_client(s.id);
    s.c->auto_ack = false;
    world_->connect(*s.c, persistent(), reactor);
  }
  void read_all(fakes::seeded_random& random) {
    for (publisher& p : publishers_) p.read();
    for (subscriber& s : subscribers_) s.read(random);
  }
  // Each publisher has topics of its own.
  void check() {
    std::map<std::string, std::set<int>> group;
    for (const subscriber& s : subscribers_) {
      EXPECT_EQ(s.fault, "");
      if (s.filter.starts_with("$share"))
        for (const auto& [topic, numbers] : s.got)
          group[topic].insert(numbers.begin(), numbers.end());
    }
    for (const publisher& p : publishers_)
      for (const auto& [topic, numbers] : p.acknowledged)
        for (const int n : numbers) {
          EXPECT_TRUE(group[topic].contains(n)) << "the group lacks " << topic << " " << n;
          for (subscriber& s : subscribers_) {
            const bool wants = s.filter == topic || s.filter == "#";
            EXPECT_TRUE(!wants || s.got[topic].contains(n))
                << s.id << " lacks " << topic << " " << n;
          }
        }
  }

  std::vector<publisher> publishers_{{"p0"}, {"p1"}};
  std::vector<subscriber> subscribers_{{"all", "#"},  {"one", "p0/a"},      {"two", "p1/b"},
                                       {"more", "#"}, {"m1", "$share/g/#"}, {"m2", "$share/g/#"}};
};

TEST_F(RandomCrashSim, WhatWasAcknowledgedArrives) {
  fakes::seeded_random random;
  SCOPED_TRACE(random.name());
  proto::Limits limits;
  limits.set_receivers_at_once_max(1);
  begin(limits, 2);
  for (subscriber& s : subscribers_) {
    subscribe(ready(s.id, persistent()), s.filter);
    join(s, 0);
  }
  for (publisher& p : publishers_) join(p, 1);
  for (int step = 0; step < 6000; ++step) {
    publisher& p = publishers_[random.below(publishers_.size())];
    subscriber& s = subscribers_[random.below(subscribers_.size())];
    const size_t what = random.below(200);
    if (what == 0) {
      crash();
      for (subscriber& i : subscribers_) join(i, random.below(2));
      for (publisher& i : publishers_) join(i, random.below(2));
    } else if (what < 10) {
      store().hold();
    } else if (what < 30) {
      store().release();
    } else if (what < 40) {
      if (s.c->open()) s.c->lose();
    } else if (what < 60) {
      if (!s.c->open()) join(s, random.below(2));
    } else if (what < 140) {
      if (p.ready && p.flying.size() < 30) p.publish(p.id + (random.one_in(2) ? "/a" : "/b"));
    } else {
      world_->turn(random.below(2));
    }
    if (random.one_in(3)) world_->run();
    read_all(random);
  }
  store().release();
  for (subscriber& s : subscribers_)
    if (!s.c->open()) join(s, 0);
  for (int quiet_turns = 0; quiet_turns < 200; ++quiet_turns) {
    world_->run();
    read_all(random);
    if (std::ranges::any_of(subscribers_, [](auto& s) { return !s.unacknowledged.empty(); }))
      quiet_turns = 0;
  }
  check();
  EXPECT_GT(publishers_[0].acknowledged.size(), 1u);
}

}  // namespace
}  // namespace dunlin::sim
