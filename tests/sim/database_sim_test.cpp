// The postgresql mode: short forms of what the random simulation has found.
#include <gtest/gtest.h>

#include <string>

#include "broker/routing/inbox_gate.hpp"
#include "tests/sim/database.hpp"
#include "tests/sim/nodes.hpp"

namespace dunlin::sim {
namespace {

proto::Store in_database() {
  proto::Store s;
  s.set_sessions(proto::Store::POSTGRESQL);
  return s;
}

TEST(DatabaseSim, MessagesOfOneReadKeepTheirOrderAcrossShardsAndP2p) {
  fakes::seeded_random random;
  nodes n(random, {3}, {}, in_database());
  client& s = n.connect(0, "s", {.clean = false, .expiry_s = 3600});
  n.subscribe(s, "t/#");
  n.advance(1000);
  client& p = n.connect(0, "p");
  std::string sent;
  for (int i = 0; i < 12; ++i) {
    p.publish(i % 4 == 1 ? "x/p2p/s" : "t/" + std::to_string(i), std::to_string(i), 1 + i % 2);
    sent += (i == 0 ? "" : " ") + std::to_string(i);
  }
  n.advance(1000);
  EXPECT_EQ(s.payloads(), sent);
}

class DatabaseClusterSim : public testing::Test {
 protected:
  void subscribe(client& c, std::string_view filter, uint8_t qos) {
    n_.subscribe(c, filter, qos);
    n_.advance(1000);
  }
  // Returns how many copies node 0 has forwarded to the other node.
  uint64_t publish(client& c, std::string_view topic, uint8_t qos) {
    const auto forwarded = [](const metrics::counters& i) -> const auto& { return i.forwarded; };
    const uint64_t before = n_[0].total(forwarded);
    c.publish(topic, "x", qos);
    n_.advance(1000);
    return n_[0].total(forwarded) - before;
  }
  size_t routes() { return n_[0].dir().inboxes->routes.load()->size(); }

  const connect_options persistent_{.clean = false, .expiry_s = 3600};
  fakes::seeded_random random_;
  nodes n_{random_, {2, 3}, {}, in_database()};
};

TEST_F(DatabaseClusterSim, AConnectAbandonedAtAPausedNodeTakesNothingOver) {
  client& abandoned = n_.make_client("d");
  n_.pause(0);
  n_.begin_connect(0, abandoned, persistent_);
  abandoned.lose();
  client& current = n_.make_client("d");
  n_.begin_connect(1, current, persistent_);
  n_.advance(1500);
  n_.go_on(0);
  n_.advance(2000);
  EXPECT_TRUE(current.open()) << current.take();
}

TEST_F(DatabaseClusterSim, AnExpelledNodeCannotReplaceARetainedMessage) {
  client& earlier = n_.connect(0, "d", persistent_);
  n_.db().of(0).fault.holds_requests = true;
  n_.pause(0);
  earlier.publish("state", "old", 1, true);
  n_.advance(8000);
  n_.connect(1, "d", persistent_).publish("state", "new", 1, true);
  n_.advance(1000);
  n_.go_on(0);
  n_.advance(20'000);
  client& s = n_.connect(1, "s");
  s.subscribe("state", 1);
  n_.advance(1000);
  EXPECT_EQ(s.payloads(), "new");
}

TEST_F(DatabaseClusterSim, RetainedMessagesReachOtherNodesAfterADatabaseOutage) {
  client& s = n_.connect(1, "s");
  client& p = n_.connect(0, "p");
  subscribe(s, "state", 1);
  for (const size_t i : {0, 1}) n_.db().of(i).fault.holds_requests = true;
  n_.advance(4200);
  p.publish("state", "1", 1, true);
  p.publish("state", "2", 1, true);
  n_.advance(200);
  EXPECT_EQ(s.payloads(), "");
  for (const size_t i : {0, 1}) n_.db().of(i).fault.holds_requests = false;
  n_.advance(1000);
  EXPECT_EQ(s.payloads(), "1 2");
}

TEST_F(DatabaseClusterSim, ADisconnectClosesTheConnectionWhenItsWillIsDeleted) {
  client& with_will = n_.connect(0, "a", {.will = mqtt::will_message{.topic = "gone"}});
  client& without_will = n_.connect(0, "b");
  n_.db().of(0).fault.holds_requests = true;
  with_will.disconnect();
  without_will.disconnect();
  n_.advance(1000);
  EXPECT_TRUE(with_will.open());
  EXPECT_FALSE(without_will.open());
  n_.db().of(0).fault.holds_requests = false;
  n_.advance(1000);
  EXPECT_FALSE(with_will.open());
}

TEST_F(DatabaseClusterSim, ANodeGetsNoCopyOfWhatItsInboxesDeliver) {
  client& s = n_.connect(1, "s", persistent_);
  client& clean = n_.connect(1, "clean");
  client& p = n_.connect(0, "p");
  for (const char* filter : {"a/b/c", "a/b/+", "#"}) {
    SCOPED_TRACE(filter);
    subscribe(s, filter, 1);
    EXPECT_EQ(publish(p, "a/b/c", 1), 0u);
    EXPECT_EQ(publish(p, "a/b/c", 0), 1u);
    subscribe(clean, filter, 1);
    EXPECT_EQ(publish(p, "a/b/c", 1), 1u);
    EXPECT_EQ(clean.payloads(), "x");
    clean.unsubscribe(filter);
    n_.advance(1000);
    EXPECT_EQ(publish(p, "a/b/c", 1), 0u);
    EXPECT_EQ(s.payloads(), "x x x x");
    subscribe(s, filter, 0);
    EXPECT_EQ(publish(p, "a/b/c", 1), 1u);
    EXPECT_EQ(s.payloads(), "x");
    s.unsubscribe(filter);
    n_.advance(1000);
    EXPECT_EQ(publish(p, "a/b/c", 0), 0u);
  }
}

TEST_F(DatabaseClusterSim, ASubscriptionRestoresARouteWhoseRemovalItsNodeHasNotSeen) {
  client& s = n_.connect(1, "s", persistent_);
  subscribe(s, "t", 1);
  s.unsubscribe("t");
  n_.advance(500);
  n_.db().tables().prune_routes();
  subscribe(s, "t", 1);
  publish(n_.connect(0, "p"), "t", 1);
  EXPECT_EQ(s.payloads(), "x");
}

TEST_F(DatabaseClusterSim, APersistentMemberGetsQos2OnlyThroughTheInboxOfItsGroup) {
  client& s = n_.connect(1, "s", persistent_);
  client& clean = n_.connect(1, "clean");
  client& remote = n_.connect(0, "remote");
  client& local = n_.connect(1, "local");
  subscribe(clean, "$share/g/t", 2);
  n_.db().of(1).fault.holds_requests = true;  // so the group gets no route yet
  s.subscribe("$share/g/t", 2);
  n_.advance(200);
  for (client* p : {&remote, &remote, &local, &local}) p->publish("t", "x", 2);
  n_.advance(200);
  n_.db().of(1).fault.holds_requests = false;
  n_.advance(2000);
  EXPECT_EQ(clean.payloads(), "x x x x");
  EXPECT_EQ(s.payloads(), "");
  clean.unsubscribe("$share/g/t");
  n_.advance(500);
  publish(remote, "t", 2);
  EXPECT_EQ(s.payloads(), "x");
}

TEST_F(DatabaseClusterSim, TheTurnOfAFullMemberDoesNotAwaitAPeriodicPoll) {
  client& p = n_.connect(0, "p");
  client& full = n_.connect(1, "full", {.clean = false, .expiry_s = 3600, .receive_max = 1});
  full.auto_ack = false;
  subscribe(full, "$share/g/t", 1);
  publish(p, "t", 1);
  client& s = n_.connect(0, "s", persistent_);
  subscribe(s, "$share/g/t", 1);
  // Polls come more often after one that has found messages, so each message follows a pause.
  constexpr uint64_t messages = 200, step_ms = 10;
  uint64_t waited_ms = 0;
  for (uint64_t i = 0; i < messages; ++i) {
    n_.advance(500 + random_.below(250));
    p.publish("t", "x", 1);
    for (; s.payloads().empty() && waited_ms < 1000 * messages; waited_ms += step_ms)
      n_.advance(step_ms);
  }
  EXPECT_LT(waited_ms / messages, 135u);  // about 120, and 150 if the full node woke nobody
}

TEST_F(DatabaseClusterSim, AGroupKeepsItsRouteUntilItsLastMemberLeaves) {
  client& s = n_.connect(1, "s", persistent_);
  client& clean = n_.connect(1, "clean");
  for (client* c : {&s, &clean}) subscribe(*c, "$share/g/t", 1);
  for (client* c : {&s, &clean}) {
    EXPECT_EQ(routes(), 1u);
    c->unsubscribe("$share/g/t");
    n_.advance(12'000);
  }
  EXPECT_EQ(routes(), 0u);
  subscribe(clean, "$share/g/t", 1);
  publish(n_.connect(0, "p"), "t", 1);
  EXPECT_EQ(clean.payloads(), "x");
}

TEST_F(DatabaseClusterSim, ACleanMemberKeepsTheRouteOfAFormerGroupWithTheSameName) {
  client& s = n_.connect(1, "s", persistent_);
  client& clean = n_.connect(1, "clean");
  subscribe(s, "$share/g/t", 1);
  s.unsubscribe("$share/g/t");
  n_.advance(500);
  subscribe(clean, "$share/g/t", 1);
  ASSERT_EQ(routes(), 1u);  // so messages go through the group's inbox
  n_.advance(12'000);
  EXPECT_EQ(routes(), 1u);
}

}  // namespace
}  // namespace dunlin::sim
