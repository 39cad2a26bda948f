// Devices with a will "gone" that change their node, and nodes that stand still or die: a client
// that is connected is not shown as lost, and a lost one is told once.
#include <string>
#include <utility>

#include "tests/sim/wills_fixture.hpp"

namespace dunlin::sim {
namespace {

TEST_F(ClusterWillsSim, AConnackMeansThatAllNodesKnowTheClient) {
  nodes& n = start({1, 3, 2});
  client& p = n.connect(2, "p");
  for (int i = 0; i < 30; ++i) {
    client& c = n.make_client("c" + std::to_string(i));
    n.begin_connect(i % 2, c);
    while (c.take() != "connack 00") n.advance(10);
    p.publish("x/p2p/" + c.id(), "welcome", 1);
    n.run();
    EXPECT_EQ(c.payloads(), "welcome") << i;
  }
}

TEST_F(ClusterWillsSim, AClientThatHasLeftANodeThatStandsStillIsNotLost) {
  for (const bool persistent : {false, true})
    for (const uint64_t ms : {2000, 4000, 8000, 30'000, 80'000}) {
      SCOPED_TRACE(std::to_string(ms) + (persistent ? " persistent" : ""));
      nodes& n = start();
      client& watcher = n.connect(1, "watcher");
      n.subscribe(watcher, "state");
      client& c = n.make_client("c");
      const connect_options o = device(ms != 8000, persistent);
      come(c, 0, o);
      n.pause(0);
      n.advance(ms - 500);
      c.lose();
      come(c, 1, o);
      n.advance(500);
      n.go_on(0);
      n.advance(12'000);
      if (!c.open()) come(c, 1, o);  // it had two sessions
      // After a minute the others forget the node, and publish the wills of its clients 5 s later.
      EXPECT_EQ(count(watcher, "gone"), ms > 65'000 ? 1u : 0u);
      EXPECT_EQ(state(), "here");
    }
}

TEST_F(ClusterWillsSim, WhatANodeReadsAfterItsStandstillDoesNotReplaceTheWillForGood) {
  for (const bool persistent : {false, true})
    for (const bool closes : {false, true}) {
      nodes& n = start();
      client& c = n.make_client("c");
      come(c, 0, device(true, persistent));
      n.pause(0);
      c.publish("state", "here", 1, true);
      if (closes) c.lose();
      n.advance(80'000);
      n.go_on(0);
      n.advance(12'000);
      EXPECT_EQ(state(), "gone") << persistent << closes;
    }
}

TEST_F(ClusterWillsSim, AClientThatHasSaidGoodbyeElsewhereIsNotLost) {
  nodes& n = start();
  client& watcher = n.connect(1, "watcher");
  n.subscribe(watcher, "state");
  client& c = n.make_client("c");
  come(c, 0, device());
  n.pause(0);
  n.advance(5000);
  c.lose();
  come(c, 1, device());
  c.disconnect();
  n.advance(5000);
  n.go_on(0);
  n.advance(12'000);
  EXPECT_EQ(count(watcher, "gone"), 0u);
}

TEST_F(ClusterWillsSim, AClientThatIsLostWhileItsNodeStandsStillIsToldOnce) {
  for (const bool persistent : {false, true})
    for (const uint64_t ms : {2000, 10'000, 66'000, 80'000}) {
      SCOPED_TRACE(std::to_string(ms) + (persistent ? " persistent" : ""));
      nodes& n = start();
      client& watcher = n.connect(1, "watcher");
      n.subscribe(watcher, "state");
      client& c = n.make_client("c");
      come(c, 0, device(true, persistent));
      n.pause(0);
      n.advance(ms / 2);
      c.lose();
      n.advance(ms / 2);
      n.go_on(0);
      n.advance(12'000);
      EXPECT_EQ(count(watcher, "gone"), 1u);
      EXPECT_EQ(state(), "gone");
    }
}

// The others have told that it is lost. So it has to connect again, and says that it is here.
TEST_F(ClusterWillsSim, AClientThatStaysAtANodeThatStandsStillForMinutesIsNotShownAsLost) {
  for (const bool persistent : {false, true}) {
    nodes& n = start();
    client& c = n.make_client("c");
    client& other = n.connect(0, "without a will");
    come(c, 0, device(true, persistent));
    n.pause(0);
    n.advance(80'000);
    n.go_on(0);
    n.advance(5000);
    EXPECT_TRUE(other.open());
    if (!c.open()) come(c, 0, device(true, persistent));
    n.advance(5000);
    EXPECT_TRUE(c.open());
    EXPECT_EQ(state(), "here");
  }
}

// The others have said that the client is not there, and the node reads that when it goes on.
TEST_F(ClusterWillsSim, AnAnswerThatHasWaitedInASocketPublishesNoWill) {
  for (uint64_t ms = 10; ms <= 100; ms += 10) {
    nodes& n = start();
    client& c = n.make_client("c");
    come(c, 0, device());
    c.lose();
    n.advance(ms);
    n.pause(0);
    n.advance(100);
    come(c, 1, device());
    n.go_on(0);
    n.advance(12'000);
    EXPECT_EQ(state(), "here") << ms;
  }
}

// The same for the answer that the new node still waits for the session.
TEST_F(ClusterWillsSim, ANodeThatStandsStillWhileItChecksPublishesNoLateWill) {
  for (uint64_t ms = 10; ms <= 100; ms += 10) {
    nodes& n = start();
    client& c = n.make_client("c");
    come(c, 0, device());
    c.forget_connection();
    n.begin_connect(1, c, device());
    n.advance(ms);
    n.pause(0);
    n.advance(1500);
    c.publish("state", "here", 1, true);
    n.advance(100);
    n.go_on(0);
    n.advance(12'000);
    EXPECT_EQ(state(), "here") << ms;
  }
}

TEST_F(ClusterWillsSim, ASessionThatExpiresSoonAfterARestartDoesNotTakeItsWillAlong) {
  connect_options o = device(true, true);
  o.expiry_s = 3;
  nodes& n = start();
  come(n.make_client("c"), 0, o);
  n.advance(1000);
  n.kill(0);
  n.advance(200);
  n.start(0);
  n.advance(12'000);
  EXPECT_EQ(state(), "gone");
}

TEST_F(ClusterWillsSim, AClientWhoseNodeDiedAndThatHasComeBackForAMomentIsNotLost) {
  nodes& n = start();
  client& watcher = n.connect(1, "watcher");
  n.subscribe(watcher, "state");
  client& c = n.make_client("c");
  client& lost = n.make_client("lost");
  come(c, 0, device(false)), come(lost, 0, device(false));
  n.kill(0);
  n.advance(2000);
  come(c, 2, device(false));
  n.advance(500);
  c.disconnect();
  n.advance(10'000);
  EXPECT_EQ(count(watcher, "gone"), 1u) << "of the other one";
}

TEST_F(ClusterWillsSim, TheRulesForTopicsHoldForTheWillOfADeadNode) {
  connect_options o = device();
  o.will->topic = "$delayed/10/state";
  nodes& n = start();
  come(n.make_client("c"), 0, o);
  n.kill(0);
  n.advance(8000);
  EXPECT_EQ(state(), "here");
  n.advance(5000);
  EXPECT_EQ(state(), "gone");
}

// The new node asks for the session, and gives up. The old one reads the question when it goes on.
TEST_F(ClusterWillsSim, AQuestionThatHasWaitedInASocketPublishesNoWill) {
  for (const bool persistent : {false, true})
    for (const uint64_t ms : {2000, 5000}) {
      SCOPED_TRACE(std::to_string(ms) + (persistent ? " persistent" : ""));
      nodes& n = start();
      client& watcher = n.connect(1, "watcher");
      n.subscribe(watcher, "state");
      client& c = n.make_client("c");
      come(c, 0, device(true, persistent));
      n.pause(0);
      c.forget_connection();
      come(c, 1, device(true, persistent));
      n.advance(ms - 1300);
      n.go_on(0);
      n.advance(12'000);
      EXPECT_EQ(count(watcher, "gone"), 0u);
      EXPECT_EQ(state(), "here");
    }
}

// With disks, the node that starts again tells the others of a session that is not the client's.
TEST_F(ClusterWillsSim, AFormerSessionDoesNotKeepAWillFromBeingPublished) {
  nodes& n = start();
  client& c = n.make_client("c");
  come(c, 2, device(true, true));
  n.advance(1000);
  n.kill(2);
  n.advance(1000);
  come(c, 1, device(true, true));
  n.start(2);
  n.advance(10'000);
  ASSERT_TRUE(c.open());
  n.kill(1);
  n.advance(10'000);
  EXPECT_EQ(state(), "gone");
}

TEST_F(ClusterWillsSim, AConnectThatItsClientHasGivenUpTakesNoSession) {
  for (const bool persistent : {false, true})
    for (const size_t first : {0, 1}) {
      SCOPED_TRACE(std::to_string(first) + (persistent ? " persistent" : ""));
      nodes& n = start();
      client& c = n.make_client("c");
      come(c, first, device(true, persistent));
      n.pause(1);
      c.lose();
      n.advance(1000);
      client& attempt = n.make_client("c");
      n.begin_connect(1, attempt, device(true, persistent));
      n.advance(3000);
      attempt.lose();
      come(c, 2, device(true, persistent));
      n.advance(1000);
      n.go_on(1);
      n.advance(12'000);
      EXPECT_TRUE(c.open());
      EXPECT_EQ(state(), "here");
    }
}

TEST_F(ClusterWillsSim, AClientThatIsLostAgainWhileItsSessionMovesIsTold) {
  connect_options o = device(true, true);
  o.will->delay_interval_s = 3;
  nodes& n = start();
  n.advance(5000);
  client& c = n.make_client("c");
  come(c, 0, o);
  c.lose();
  n.run();
  n.begin_connect(1, c, o);
  n.advance(10);
  c.lose();
  n.advance(12'000);
  EXPECT_EQ(state(), "gone");
}

TEST_F(ClusterWillsSim, AtANodeThatStoodStillAClientComesAfterItsFormerWill) {
  connect_options without_expiry = device();
  without_expiry.clean = false;
  for (int round = 0; round < 5; ++round)
    for (const connect_options& o : {device(), device(true, true), without_expiry}) {
      SCOPED_TRACE(std::to_string(o.clean) + " " + std::to_string(o.expiry_s.value_or(0)));
      nodes& n = start();
      client& watcher = n.connect(1, "watcher");
      n.subscribe(watcher, "state");
      client& c = n.make_client("c");
      come(c, 0, o);
      n.pause(1);
      c.forget_connection();
      n.advance(5000);
      n.go_on(1);
      come(c, 1, o);
      n.advance(12'000);
      EXPECT_EQ(watcher.take_packets().back().payload, "here");
      EXPECT_EQ(state(), "here");
    }
}

// A new process may greet a node before that one hears that it is not the one that has gone.
TEST_F(ClusterWillsSim, NodesThatHaveRestartedKeepWills) {
  for (int run = 0; run < 8; ++run) {
    nodes& n = start();
    for (const size_t i : {1, 2}) {
      n.kill(i);
      n.advance(1000);
      n.start(i);
      n.advance(4000);
    }
    come(n.make_client("c"), 0, device());
    n.kill(0);
    n.advance(7000);
    EXPECT_EQ(state(), "gone") << run;
  }
}

TEST_F(ClusterWillsSim, ANodeThatWasWronglySaidToHaveEndedKeepsWills) {
  for (int run = 0; run < 8; ++run) {
    nodes& n = start({1, 1});
    come(n.make_client("c"), 0, device());
    n.net().refuse_calls(nodes::address(1));
    for (int i = 0; i < 30; ++i) {
      n.net().break_connections(nodes::address(0), nodes::address(1));
      n.advance(10);
    }
    n.net().refuse_calls("");
    n.advance(10'000);
    n.kill(0);
    n.advance(7000);
    EXPECT_EQ(state(), "gone") << run;
  }
}

}  // namespace
}  // namespace dunlin::sim
