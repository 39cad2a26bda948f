// Random operations of clients at three nodes, with a network that breaks and nodes that stand
// still or are killed, and an account of every copy of a message. Among the clients are devices
// that say whether they are online (fleet.hpp). With an odd seed the nodes store their sessions.
//
//   SIM_SEEDS=300 random_cluster_sim_test     300 runs, each with another seed
//   DUNLIN_SEED=7 random_cluster_sim_test     one run again
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/log.hpp"
#include "broker/mqtt/topic.hpp"
#include "tests/fakes/log_lines.hpp"
#include "tests/sim/fleet.hpp"
#include "tests/sim/nodes.hpp"

namespace dunlin::sim {
namespace {

constexpr uint64_t never = ~0ull;
constexpr std::string_view one_client = "x/p2p/";  // and its ID

struct sent_message {
  std::string topic, payload;
  size_t node = 0;
  uint64_t sent_ms = 0;
  uint64_t safe_ms = never;  // from now on every subscriber has it
  bool acknowledged = false;
};

struct publisher {
  client* c;
  size_t node;
  uint32_t published = 0;
  std::map<uint16_t, size_t> flying = {};  // by packet identifier
};

struct subscription {
  std::string filter;
  uint64_t since_ms = never;  // when every node knew it
  uint64_t until_ms = never;
};

struct subscriber {
  client* c;
  size_t node;
  uint64_t since_ms;  // when every node knew the client
  std::vector<subscription> all = {};
  bool asked = false;                         // SUBACK for the last one is due
  bool moving = false;                        // CONNACK is due
  bool gone = false;                          // with its node
  std::map<std::string, int> got = {};        // how often, by payload; 0: only sent again
  std::map<std::string, uint32_t> last = {};  // by publisher, topic and QoS
  std::set<std::string> late = {};            // payloads that came after later ones
  std::string fault = {};
};

// What happens in a round. After `forgotten` a node has been away for longer than the others wait.
const connect_options whole_run{.clean = false, .expiry_s = 3600};

enum class trouble { none, network, killed, forgotten };

class simulation {
 public:
  explicit simulation(uint64_t seed)
      : has_disks_(seed % 2),
        random_(seed),
        nodes_(random_, {1, 3, 2}, {}, has_disks_ ? std::optional(proto::Store()) : std::nullopt),
        fleet_(nodes_, random_) {
    log::configure(log::level::error, log::format::text);
    for (size_t at = 0; at < nodes_.size(); ++at) add_clients(at);
  }

  void run() {
    for (int round = 0; round < 6; ++round) {
      trouble_ = static_cast<trouble>(random_.below(4));
      round_ms_ = nodes_.now_ms();
      fleet_.set_calm(trouble_ == trouble::none);
      for (int i = 0; i < 200 && nodes_.now_ms() < round_ms_ + 45'000; ++i) step();
      if (trouble_ == trouble::forgotten) {
        nodes_.advance(70'000);
        fleet_.nodes_have_forgotten(!has_disks_);
      }
      settle();
    }
    fleet_.settle();
  }
  // Empty when every copy is where it should be.
  std::string fault() {
    for (const subscriber& s : subscribers_) {
      if (!s.fault.empty()) return s.c->id() + ": " + s.fault;
      for (const sent_message& m : messages_) {
        const auto n = s.got.find(m.payload);
        const int copies = n == s.got.end() ? 0 : std::max(1, n->second);
        const std::string name = m.payload + " on " + m.topic + ", sent at " +
                                 std::to_string(m.sent_ms) + ", for " + s.c->id();
        if (copies > 1) return name + ": " + std::to_string(copies) + " copies";
        if (copies == 0 && is_due(s, m)) return name + ": lost";
        if (s.late.contains(m.payload) && was_subscribed(s, m)) return name + ": out of order";
      }
    }
    return fleet_.fault();
  }
  size_t messages() const { return messages_.size(); }

 private:
  static bool is_due(const subscriber& s, const sent_message& m) {
    if (!m.acknowledged || s.gone) return false;
    if (m.topic.starts_with(one_client))
      return m.topic.substr(one_client.size()) == s.c->id() && s.since_ms <= m.sent_ms;
    for (const subscription& x : s.all)
      if (x.since_ms <= m.sent_ms && m.safe_ms <= x.until_ms && mqtt::matches(x.filter, m.topic))
        return true;
    return false;
  }

  // Who subscribed later, during a fault, may get a message that waited somewhere. So may one who
  // has unsubscribed and subscribed again while the message was under way.
  static bool was_subscribed(const subscriber& s, const sent_message& m) {
    if (m.topic.starts_with(one_client)) return true;
    uint64_t until_ms = 0;
    bool again = false;
    for (const subscription& x : s.all) {
      if (!mqtt::matches(x.filter, m.topic)) continue;
      if (x.since_ms <= m.sent_ms) until_ms = std::max(until_ms, x.until_ms);
      again = again || x.since_ms > m.sent_ms;
    }
    return until_ms >= (again ? m.safe_ms : m.sent_ms);
  }

  void add_clients(size_t at) {
    const std::string n = std::to_string(at) + "." + std::to_string(++clients_);
    publishers_.push_back({&nodes_.connect(at, "p" + n), at});
    for (const char* name : {"s", "t"}) {
      client& c = nodes_.connect(at, name + n, whole_run);
      subscribers_.push_back({&c, at, nodes_.now_ms()});
    }
  }

  std::string random_topic() {
    if (random_.one_in(8))
      return std::string(one_client) + subscribers_[random_.below(subscribers_.size())].c->id();
    return random_shared_topic();
  }
  std::string random_shared_topic() {
    return std::string(random_.one_in(2) ? "a/" : "b/") + std::to_string(random_.below(4));
  }
  std::string random_filter() {
    static const char* const wild[] = {"a/+", "+/1", "#", "b/#"};
    return random_.one_in(2) ? random_shared_topic() : wild[random_.below(4)];
  }

  void step() {
    switch (random_.below(9)) {
      case 8:
        fleet_.step();
        break;
      case 0:
        if (random_.one_in(3))
          move(subscribers_[random_.below(subscribers_.size())]);
        else
          change(subscribers_[random_.below(subscribers_.size())]);
        break;
      case 1:
        make_trouble();
        break;
      case 2:
        nodes_.advance(random_.below(random_.one_in(10) ? 4000 : 100));
        break;
      default:
        publish(publishers_[random_.below(publishers_.size())]);
    }
    nodes_.advance(random_.below(20));
    read();
  }

  void publish(publisher& p) {
    if (!p.c->open() || p.flying.size() > 50) return;
    for (size_t i = random_.below(4); i > 0; --i) {
      const std::string topic = random_topic();
      const std::string payload = p.c->id() + ":" + std::to_string(++p.published);
      const auto qos = static_cast<uint8_t>(1 + random_.below(2));
      p.flying[p.c->publish(topic, payload, qos)] = messages_.size();
      messages_.push_back({topic, payload, p.node, nodes_.now_ms()});
    }
  }

  void change(subscriber& s) {
    if (s.gone || s.asked || s.moving) return;
    if (!s.all.empty() && random_.one_in(2)) {
      subscription& x = s.all[s.all.size() - 1 - random_.below(std::min<size_t>(s.all.size(), 4))];
      if (x.until_ms != never) return;
      x.until_ms = nodes_.now_ms();
      s.c->unsubscribe(x.filter);
    }
    const std::string filter = random_filter();
    for (const subscription& x : s.all)
      if (x.until_ms == never && x.filter == filter) return;
    s.all.push_back({filter});
    s.c->subscribe(filter, 2);
    s.asked = true;
  }

  // The client goes to another node, and its session follows.
  void move(subscriber& s) {
    if (s.gone || s.asked || s.moving || trouble_ != trouble::none) return;
    if (random_.one_in(2)) s.c->lose();
    s.node = random_.below(nodes_.size());
    s.moving = true;
    nodes_.begin_connect(s.node, *s.c, whole_run);
  }

  void make_trouble() {
    const size_t a = random_.below(nodes_.size()), b = (a + 1 + random_.below(2)) % nodes_.size();
    if (trouble_ == trouble::killed && random_.one_in(8)) return restart(a);
    if (trouble_ != trouble::network && trouble_ != trouble::forgotten) return;
    switch (random_.below(8)) {
      case 0:
        return nodes_.cut(a, b);
      case 1:
        return nodes_.net().cut(nodes::address(a), nodes::address(b));
      case 2:
        return nodes_.pause(a);
      case 3:
      case 4:
        return nodes_.go_on(a);
      case 5:
        return nodes_.heal(a, b);
      default:
        return nodes_.net().break_connections(nodes::address(a), nodes::address(b));
    }
  }

  void restart(size_t node) {
    read();
    fleet_.node_dies(node);
    // The node that dies now may keep wills of the last one, which are not due yet.
    if (nodes_.now_ms() < std::exchange(killed_ms_, nodes_.now_ms()) + 7000)
      fleet_.wills_are_lost();
    nodes_.kill(node);
    for (subscriber& s : subscribers_)
      if (s.node == node) s.gone = true;
    nodes_.advance(random_.below(3000));
    nodes_.start(node);
    log::configure(log::level::error, log::format::text);
    nodes_.advance(3000);
    add_clients(node);
    fleet_.node_started(node);
  }

  void read() {
    const uint64_t now = nodes_.now_ms();
    const bool calm = trouble_ == trouble::none;
    for (publisher& p : publishers_)
      for (const received& r : p.c->take_packets()) {
        const auto it = p.flying.find(r.id);
        const bool answer =
            r.type == mqtt::packet_type::puback || r.type == mqtt::packet_type::pubrec;
        if (!answer || it == p.flying.end()) continue;
        sent_message& m = messages_[it->second];
        m.acknowledged = !mqtt::is_error(r.code);
        if (calm) m.safe_ms = now;
        p.flying.erase(it);
      }
    for (subscriber& s : subscribers_)
      for (const received& r : s.c->take_packets()) {
        if (r.type == mqtt::packet_type::suback) {
          s.asked = false;
          if (calm) s.all.back().since_ms = now;
        }
        if (r.type == mqtt::packet_type::connack) {
          s.moving = false;
          if (r.text != "connack 00 present") s.fault = r.text + " at " + std::to_string(now);
        }
        if (r.type == mqtt::packet_type::publish && !r.topic.starts_with("state/")) take(s, r);
      }
    fleet_.read();
  }

  void take(subscriber& s, const received& r) {
    int& copies = s.got[r.payload];
    if (r.dup) return;
    ++copies;
    const size_t colon = r.payload.find(':');
    const auto number = static_cast<uint32_t>(std::stoul(r.payload.substr(colon + 1)));
    uint32_t& last = s.last[r.payload.substr(0, colon) + r.topic + char('0' + r.qos)];
    if (number < last) s.late.insert(r.payload);
    last = number;
  }

  // All is whole again, and every message has come. The nodes compare what they know.
  void settle() {
    for (size_t a = 0; a < nodes_.size(); ++a) {
      nodes_.go_on(a);
      for (size_t b = 0; b < a; ++b) nodes_.heal(a, b);
    }
    nodes_.advance(15'000);
    nodes_.run();
    read();
    for (sent_message& m : messages_) {
      if (trouble_ == trouble::forgotten && m.sent_ms >= round_ms_) m.acknowledged = false;
      m.safe_ms = std::min(m.safe_ms, nodes_.now_ms());
    }
    for (subscriber& s : subscribers_) {
      if (s.asked && !s.gone) s.fault = "SUBACK has not come";
      if (s.moving) s.fault = "CONNACK has not come";
      for (subscription& x : s.all) x.since_ms = std::min(x.since_ms, nodes_.now_ms());
    }
    for (const publisher& p : publishers_)
      if (p.c->open() && !p.flying.empty() && subscribers_[0].fault.empty())
        subscribers_[0].fault = p.c->id() + " still waits for an answer";
  }

  const bool has_disks_;
  fakes::seeded_random random_;
  nodes nodes_;
  fleet fleet_;
  std::vector<publisher> publishers_;
  std::vector<subscriber> subscribers_;
  std::vector<sent_message> messages_;
  size_t clients_ = 0;
  trouble trouble_ = trouble::none;
  uint64_t round_ms_ = 0, killed_ms_ = 0;
};

TEST(RandomCluster, EveryAcknowledgedMessageReachesEverySubscriberOnce) {
  const char* given = std::getenv("SIM_SEEDS");
  const int seeds = given ? std::atoi(given) : 8;
  fakes::seeded_random first;
  for (int i = 0; i < seeds; ++i) {
    const uint64_t seed = i == 0 ? first.seed() : first.below(1'000'000'000);
    fakes::log_lines logged;
    std::string fault;
    size_t messages = 0;
    {
      simulation s(seed);
      s.run();
      fault = s.fault();
      messages = s.messages();
    }
    const std::string errors = logged.end();
    EXPECT_EQ(fault, "") << "DUNLIN_SEED=" << seed;
    EXPECT_EQ(errors, "") << "DUNLIN_SEED=" << seed;
    EXPECT_GT(messages, 100u) << "DUNLIN_SEED=" << seed;
  }
}

}  // namespace
}  // namespace dunlin::sim
