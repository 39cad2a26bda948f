// A node that shuts down gives its clients, sessions and wills to the others.
#include <algorithm>
#include <string>
#include <vector>

#include "tests/sim/cluster_fixture.hpp"

namespace dunlin::sim {
namespace {

class DrainSim : public ClusterSim {
 protected:
  // What broker/node/drain.cpp does, on the simulated clock.
  std::string announce_leaving(size_t i) {  // returns where its clients shall go on
    std::string next;
    (*nodes_)[i].others().announce_leaving([&](const std::string& address) { next = address; });
    nodes_->run();
    return next;
  }
  void disconnect_clients(size_t i) {
    node_context& d = (*nodes_)[i].dir();
    d.draining = true;
    for (const auto& r : d.registries) caf::anon_send(r, shut_down{});
    nodes_->run();
  }
  void hand_over_rest(size_t i) {
    for (const auto& r : (*nodes_)[i].dir().registries) caf::anon_send(r, hand_over_sessions{});
    (*nodes_)[i].others().hand_over_messages([](bool) {});
    nodes_->advance(1000);
    const auto sessions = [](const metrics::counters& c) -> auto& { return c.sessions; };
    EXPECT_EQ((*nodes_)[i].total(sessions), 0u);
  }
  void leave(size_t i) {
    (*nodes_)[i].others().leave();
    nodes_->run();
    nodes_->kill(i);
    nodes_->run();
  }

  static connect_options with_will(connect_options o) {
    mqtt::will_message will;
    will.topic = "will", will.payload = "gone", will.qos = 1;
    o.will = will;
    return o;
  }
};

TEST_F(DrainSim, SessionsAreFoundAtAnotherNodeWithWhatWasPublishedMeanwhile) {
  nodes& n = start({2, 1, 1});
  n.advance(3000);  // until then a session that moves waits for nodes that are away
  client& s = n.connect(0, "s", persistent());
  client& p = n.connect(1, "p");
  n.subscribe(s, "t");
  disconnect_clients(0);
  n.advance(100);  // one client after the other
  EXPECT_EQ(s.take(), "disconnect 8B; closed");
  p.publish("t", "1", 1);
  hand_over_rest(0);
  p.publish("t", "2", 1);
  leave(0);
  p.publish("t", "3", 1);
  n.run();
  n.begin_connect(2, s, persistent());
  n.run();
  EXPECT_EQ(s.take(), "connack 00 present; t=1 q1; t=2 q1; t=3 q1");
}

TEST_F(DrainSim, ANodeThatIsGivenASessionDoesNotTakeItFromTheNodeOfTheClient) {
  nodes& n = start({2, 1, 1});
  std::vector<client*> all;
  for (int i = 0; i < 50; ++i) all.push_back(&n.connect(0, "c" + std::to_string(i), persistent()));
  disconnect_clients(0);
  n.advance(500);
  for (client* c : all) {
    EXPECT_EQ(c->take(), "disconnect 8B; closed");
    n.begin_connect(2, *c, persistent());
  }
  hand_over_rest(0);  // some to node 1, while they are on their way to node 2
  for (client* c : all) EXPECT_EQ(c->take(), "connack 00 present") << c->id();
}

TEST_F(DrainSim, DelayedMessagesComeAtTheirTime) {
  nodes& n = start({2, 1, 1});
  client& s = n.connect(1, "s");
  n.subscribe(s, "t");
  client& p = n.connect(0, "p");
  p.publish("$delayed/9/t", "late", 1);
  p.publish("$delayed/5/t", "early", 1);
  n.run();
  disconnect_clients(0);
  hand_over_rest(0);
  leave(0);
  n.advance(3000);
  EXPECT_EQ(s.payloads(), "");
  n.advance(2000);
  EXPECT_EQ(s.payloads(), "early");
  n.advance(4000);
  EXPECT_EQ(s.payloads(), "late");
}

TEST_F(DrainSim, ClientsGoOneAfterTheOther) {
  nodes& n = start({2, 1});
  std::vector<client*> all;
  for (int i = 0; i < 1000; ++i) {
    all.push_back(&n.make_client("c" + std::to_string(i)));
    n.begin_connect(0, *all.back());
  }
  n.run();
  const auto open = [&] {
    return std::count_if(all.begin(), all.end(), [](const client* c) { return c->open(); });
  };
  disconnect_clients(0);
  EXPECT_GT(open(), 700);
  n.advance(500);
  EXPECT_NEAR(static_cast<double>(open()), 400, 200);
  n.advance(800);
  EXPECT_EQ(open(), 0);
}

// Of clients whose sessions end with their connections, and of clients whose sessions go on.
TEST_F(DrainSim, OnlyTheWillsOfClientsThatStayAwayArePublished) {
  for (const connect_options& o : {connect_options{}, persistent()}) {
    nodes& n = start();
    client& watcher = n.connect(1, "watcher");
    n.subscribe(watcher, "will");
    client& early = n.connect(0, "early", with_will(o));
    client& late = n.connect(0, "late", with_will(o));
    client& lost = n.connect(0, "lost", with_will(o));
    disconnect_clients(0);
    n.advance(100);
    EXPECT_EQ(lost.take(), "disconnect 8B; closed");
    n.begin_connect(2, early, with_will(o));
    n.run();
    hand_over_rest(0);
    leave(0);
    n.begin_connect(2, late, with_will(o));
    n.advance(3000);
    EXPECT_EQ(watcher.payloads(), "") << "there is still time to come back";
    n.advance(4000);
    EXPECT_EQ(watcher.payloads(), "gone");
  }
}

TEST_F(DrainSim, AClientThatSaysGoodbyeMeanwhileHasNoWill) {
  nodes& n = start();
  client& watcher = n.connect(2, "watcher");
  n.subscribe(watcher, "will");
  client& c = n.connect(0, "c", with_will({}));
  client& lost = n.connect(0, "lost", with_will({}));
  n[0].dir().draining = true;  // it has not come to these clients yet
  c.disconnect();
  lost.lose();
  n.run();
  EXPECT_EQ(watcher.payloads(), "gone");
  disconnect_clients(0);
  hand_over_rest(0);
  leave(0);
  n.advance(10'000);
  EXPECT_EQ(watcher.payloads(), "");
}

TEST_F(DrainSim, AWillOutlivesTheNodeThatKeepsItForADeadOne) {
  nodes& n = start();
  client& watcher = n.connect(2, "watcher");
  n.subscribe(watcher, "will");
  for (int i = 0; i < 5; ++i) n.connect(0, "c" + std::to_string(i), with_will({}));
  n.kill(0);  // node 1 keeps some of the wills, node 2 the others
  n.advance(1000);
  disconnect_clients(1);
  hand_over_rest(1);
  leave(1);
  n.advance(6000);
  EXPECT_EQ(watcher.payloads(), "gone gone gone gone gone");
}

// The second stop may give the will to one node, and the session to another.
TEST_F(DrainSim, AWillWithADelayOutlivesARollingRestart) {
  nodes& n = start({1, 1, 1, 1});
  client& watcher = n.connect(3, "watcher");
  n.subscribe(watcher, "will");
  connect_options o = with_will(persistent());
  o.will->delay_interval_s = 20;
  for (int i = 0; i < 30; ++i) n.connect(0, "c" + std::to_string(i), o);
  n.advance(3000);
  for (const size_t i : {0, 1}) {
    disconnect_clients(i);
    n.advance(100);
    hand_over_rest(i);
    leave(i);
  }
  n.advance(30'000);
  EXPECT_EQ(watcher.take_packets().size(), 30u);
}

TEST_F(DrainSim, AVisitToANodeThatIsStoppedNextLeavesNoOldWill) {
  for (connect_options o : {with_will({}), with_will(persistent())}) {
    o.will->delay_interval_s = 20;
    nodes& n = start({1, 1, 1, 1});
    client& watcher = n.connect(3, "watcher");
    n.subscribe(watcher, "will");
    std::vector<client*> all(30);
    for (size_t i = 0; i < all.size(); ++i) all[i] = &n.connect(0, "c" + std::to_string(i), o);
    for (const size_t i : {0, 1}) {
      disconnect_clients(i);
      n.advance(100);
      hand_over_rest(i);
      leave(i);
      if (i == 1) break;
      for (client* c : all) n.begin_connect(1, *c, o);
      n.advance(500);
      for (client* c : all) c->disconnect();
      n.advance(100);
    }
    n.advance(30'000);
    EXPECT_EQ(watcher.take_packets().size(), 0u) << o.clean;
  }
}

TEST_F(DrainSim, ANodeThatHasJustStartedGetsNoWillOfAClientThatHasComeBack) {
  connect_options o = with_will({.expiry_s = 60});
  o.will->delay_interval_s = 20;
  nodes& n = start();
  std::vector<client*> all(12);
  for (size_t i = 0; i < all.size(); ++i) all[i] = &n.connect(0, "c" + std::to_string(i), o);
  n.connect(0, "lost", o);
  for (const size_t i : {0, 1, 2}) {
    disconnect_clients(i);
    n.advance(100);
    hand_over_rest(i);
    const auto wills = [](const metrics::counters& c) -> auto& { return c.orphaned_wills; };
    EXPECT_EQ(n[i].total(wills), 0u) << "a stop waits for that";
    leave(i);
    if (i == 0) {
      for (size_t c = 0; c < all.size(); ++c) n.begin_connect(1 + c % 2, *all[c], with_will({}));
      n.advance(500);
      for (client* c : all) c->disconnect();
      n.advance(100);
    }
    n.start(i);
    n.advance(2000);
  }
  client& watcher = n.connect(0, "watcher");
  n.subscribe(watcher, "will");
  n.advance(30'000);
  EXPECT_EQ(watcher.payloads(), "gone") << "of the lost one";
}

TEST_F(DrainSim, InAFastRollingRestartOnlyTheLastConnectionOfAClientHasAWill) {
  nodes& n = start({1, 1, 1, 1});
  client& watcher = n.connect(3, "watcher");
  n.subscribe(watcher, "will");
  std::vector<client*> all(30);
  for (size_t i = 0; i < all.size(); ++i)
    all[i] = &n.connect(0, "c" + std::to_string(i), with_will({}));
  for (const size_t i : {0, 1, 2}) {
    announce_leaving(i);
    disconnect_clients(i);
    n.advance(100);
    hand_over_rest(i);
    leave(i);
    n.start(i);
    n.advance(500);
    if (i == 1) all.resize(20);  // the others are lost
    if (i == 2) break;
    for (client* c : all) n.begin_connect(1 - i, *c, with_will({}));
    n.advance(200);
    if (i == 1)
      for (client* c : all) c->disconnect();
  }
  n.advance(15'000);
  EXPECT_EQ(watcher.take_packets().size(), 10u);
}

// Each of the two keeps wills of the other one's clients.
TEST_F(DrainSim, TheWillsOfNodesThatStopTogetherArePublished) {
  for (const bool at_once : {true, false}) {
    nodes& n = start();
    client& watcher = n.connect(2, "watcher");
    n.subscribe(watcher, "will");
    for (int i = 0; i < 20; ++i) n.connect(i % 2, "c" + std::to_string(i), with_will({}));
    announce_leaving(0);
    if (at_once) announce_leaving(1);
    disconnect_clients(0);
    if (at_once) disconnect_clients(1);
    n.advance(100);
    hand_over_rest(0);
    if (!at_once) {
      announce_leaving(1);
      disconnect_clients(1);
      n.advance(100);
    }
    leave(0);
    hand_over_rest(1);
    leave(1);
    n.advance(10'000);
    EXPECT_EQ(watcher.take_packets().size(), 20u) << at_once;
  }
}

TEST_F(DrainSim, TheLastNodeStopsWhileSessionsArrive) {
  for (uint64_t ms = 0; ms <= 200; ms += 10) {
    nodes& n = start({1, 1});
    for (int i = 0; i < 10; ++i) n.connect(0, "c" + std::to_string(i), persistent());
    disconnect_clients(0);
    for (const auto& r : n[0].dir().registries) caf::anon_send(r, hand_over_sessions{});
    n.advance(ms);
    n[1].dir().draining = true;
    hand_over_rest(1);
  }
}

TEST_F(DrainSim, NodesThatStopTogetherDoNotSendTheirClientsToEachOther) {
  start();
  const std::string first = announce_leaving(0);
  ASSERT_TRUE(first == nodes::address(1) || first == nodes::address(2)) << first;
  const size_t one = first == nodes::address(1) ? 1 : 2, other = 3 - one;
  EXPECT_EQ(announce_leaving(one), nodes::address(other));
  EXPECT_EQ(announce_leaving(other), "");
}

TEST_F(DrainSim, WhatANodeGivesAwayGoesToOneThatStays) {
  nodes& n = start();
  client& s = n.connect(2, "s");
  n.subscribe(s, "t");
  for (size_t at : {0, 1}) {
    client& p = n.connect(at, "p" + std::to_string(at));
    for (int i = 0; i < 5; ++i) p.publish("$delayed/9/t", std::to_string(i), 1);
  }
  n.run();
  for (size_t at : {0, 1}) announce_leaving(at);
  for (size_t at : {0, 1}) disconnect_clients(at), hand_over_rest(at);
  for (size_t at : {0, 1}) leave(at);
  n.advance(10'000);
  EXPECT_EQ(s.take_packets().size(), 10u);
}

TEST_F(DrainSim, ASessionLivesNoLongerBecauseItsNodeStops) {
  nodes& n = start();
  client& s = n.connect(0, "s", persistent(60));
  n.subscribe(s, "t");
  s.lose();
  n.advance(50'000);
  disconnect_clients(0);
  hand_over_rest(0);
  leave(0);
  n.advance(15'000);
  n.begin_connect(2, s, persistent(60));
  n.run();
  EXPECT_EQ(s.take(), "connack 00");
}

TEST_F(DrainSim, AConnectionWithoutConnectDoesNotHoldUpTheNode) {
  nodes& n = start({1});
  client& silent = n[0].make_client("silent");
  n[0].open(silent);
  n.run();
  disconnect_clients(0);
  n.advance(1500);
  EXPECT_FALSE(silent.open());
}

}  // namespace
}  // namespace dunlin::sim
