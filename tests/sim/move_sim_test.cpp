// What can go wrong when a session moves to another node.
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "broker/session/control/end_session.hpp"
#include "tests/sim/cluster_fixture.hpp"

namespace dunlin::sim {
namespace {

class MoveSim : public ClusterSim {
 protected:
  void move_long_queue(bool later_session);
};

// The client "s" has subscribed to "t" at this node and is offline.
client& offline_session(nodes& n, size_t at) {
  client& s = n.connect(at, "s", persistent());
  n.subscribe(s, "t");
  s.lose();
  n.run();
  return s;
}
// Node 0 stands still for so long that its client gets a new session at node 1. Then it goes on.
void begin_later_session(nodes& n, client& s) {
  n.pause(0);
  n.advance(5000);
  n.begin_connect(1, s, persistent());
  n.run();
  EXPECT_EQ(s.take(), "connack 00");
  s.lose();
  n.go_on(0);
}
// Publishes 6 MB to "t". Returns the numbers of the messages.
std::string queue_much(nodes& n, client& p) {
  std::string sent;
  for (int i = 0; i < 300; ++i) {
    p.publish("t", std::to_string(i) + std::string(20'000, 'x'), 1);
    n.run();
    sent += std::to_string(i) + ' ';
  }
  return sent;
}
std::string numbers(client& c) {
  std::string got;
  for (const received& r : c.take_packets())
    if (!r.payload.empty()) got += r.payload.substr(0, r.payload.find('x')) + ' ';
  return got;
}
// The same for a client that may have been told that it had two sessions, and has to connect again.
std::string numbers(nodes& n, size_t at, client& c) {
  const std::string got = numbers(c);
  if (c.open()) return got;
  n.begin_connect(at, c, persistent());
  n.run();
  return got + numbers(c);
}
std::string sorted(const std::string& words) {
  std::vector<std::string> all = absl::StrSplit(words, ' ', absl::SkipEmpty());
  std::sort(all.begin(), all.end());
  return absl::StrJoin(all, " ");
}

// The queue that moved with it goes to another member, or back to this one.
TEST_F(MoveSim, MessagesOfASharedSubscriptionSurviveAMoveAndALostConnection) {
  nodes& n = start();
  client& p = n.connect(2, "p");
  client& s = n.connect(0, "s", persistent());
  n.subscribe(s, "$share/g/t");
  s.lose();
  n.run();
  for (const char* payload : {"1", "2", "3"}) p.publish("t", payload, 1);
  n.run();
  connect_options one_at_a_time = persistent();
  one_at_a_time.receive_max = 1;
  s.auto_ack = false;
  n.begin_connect(1, s, one_at_a_time);
  n.run();
  EXPECT_EQ(s.payloads(), "1");
  s.lose();
  n.run();
  s.auto_ack = true;
  n.begin_connect(1, s, persistent());
  n.run();
  EXPECT_EQ(s.payloads(), "1 2 3");
}

// The session holds its messages until it has come, and other members get them when it ends before.
TEST_F(MoveSim, MessagesOfASharedSubscriptionSurviveTheEndOfASessionThatMoves) {
  std::string all;
  for (int i = 0; i < 30; ++i) all += std::to_string(i) + ' ';
  for (int end = 0; end < 30; ++end) {
    SCOPED_TRACE(end);
    nodes& n = start();
    client& p = n.connect(2, "p");
    client& m = n.connect(2, "m", persistent());
    client& s = n.connect(0, "s", persistent());
    for (client* c : {&m, &s}) {
      n.subscribe(*c, "$share/g/t");
      c->lose();
      n.run();
    }
    n.set_step(1);
    n.begin_connect(1, s, persistent());
    for (int i = 0; i < 30; ++i) {
      if (i == end) api::start(end_client_session(n[1].dir(), "s"));
      p.publish("t", std::to_string(i), 1);
      n.advance(1);
    }
    n.set_step(10);
    n.advance(15'000);
    n.begin_connect(2, m, persistent());
    n.run();
    EXPECT_EQ(sorted(s.payloads() + ' ' + m.payloads()), sorted(all));
  }
}

// The client has begun anew elsewhere, and has forgotten what the first session has in flight.
TEST_F(MoveSim, AClientThatHadTwoSessionsIsToldToForgetWhatWasUnderWay) {
  nodes& n = start();
  client& p = n.connect(2, "p");
  client& s = n.connect(0, "s", persistent());
  n.subscribe(s, "t", 2);
  s.auto_ack = false;
  p.publish("t", "1", 2);
  n.run();
  s.take();
  n.pause(0);
  s.lose();
  n.begin_connect(1, s, persistent());
  n.advance(5000);
  EXPECT_EQ(s.take(), "connack 00");
  s.lose();
  n.go_on(0);
  n.begin_connect(0, s, persistent());
  n.advance(1000);
  // Node 0 may hear of the other session before the CONNECT or after it. Node 1 has asked for the
  // session, too, and this may come as late.
  std::string seen = s.take();
  if (seen.ends_with("; disconnect 80; closed") || seen.ends_with("; disconnect 8E; closed")) {
    n.begin_connect(0, s, persistent());
    n.advance(1000);
    seen = s.take();
  }
  EXPECT_EQ(seen, "connack 00; t=1 q2");
}

// The former one got it later than the other, from the backlog for its node.
TEST_F(MoveSim, WhatBothSessionsOfAClientHaveGotComesOnce) {
  nodes& n = start();
  client& p = n.connect(2, "p");
  client& s = offline_session(n, 0);
  n.pause(0);
  n.begin_connect(1, s, persistent());
  n.advance(5000);
  EXPECT_EQ(s.take(), "connack 00");
  n.subscribe(s, "t", 2);
  p.publish("t", "meanwhile", 2);
  n.run();
  EXPECT_EQ(s.payloads(), "meanwhile");
  n.go_on(0);
  n.advance(5000);
  p.publish("t", "after", 2);
  n.run();
  EXPECT_EQ(s.payloads(), "after");
}

// The session of before the standstill meets one that is on its way between other nodes.
TEST_F(MoveSim, AClientMayMoveWhileANodeThatStoodStillGoesOn) {
  for (int run = 0; run < 40; ++run) {
    SCOPED_TRACE(run);
    nodes& n = start();
    client& p = n.connect(0, "p");
    client& s = offline_session(n, 2);
    p.publish("t", "before", 1);
    n.run();
    n.pause(2);
    std::string got;
    bool subscribed = true;
    const auto connect = [&](size_t at, uint64_t ms) {
      n.begin_connect(at, s, persistent());
      n.advance(ms);
      const std::string seen = s.take();
      got += seen + "; ";
      if (!seen.starts_with("connack 00")) return;
      if (!seen.starts_with("connack 00 present")) subscribed = false;
      if (subscribed) return;
      s.subscribe("t", 1);
      n.advance(20);
      const std::string answer = s.take();
      subscribed = answer.find("suback") != std::string::npos;
      got += answer + "; ";
    };
    connect(0, 6000);
    s.lose();
    n.run();
    p.publish("t", "meanwhile", 1);
    n.run();
    n.set_step(1);
    n.go_on(2);
    const size_t moves = random_.below(30);
    for (size_t i = 0; i < moves; ++i) {
      connect(i % 2, 1 + random_.below(50));
      s.lose();
    }
    n.set_step(10);
    do {  // it may be told that it had two sessions
      connect(1, 3000);
    } while (!s.open());
    p.publish("t", "after", 1);
    n.run();
    got += s.take();
    for (const char* payload : {"t=before", "t=meanwhile", "t=after"})
      EXPECT_NE(got.find(payload), std::string::npos) << payload << " is not in " << got;
  }
}

TEST_F(MoveSim, CleanStartAlsoDiscardsTheSessionOfANodeThatStoodStill) {
  nodes& n = start();
  client& p = n.connect(2, "p");
  client& s = n.connect(0, "s", persistent());
  n.subscribe(s, "t");
  n.subscribe(s, "u");
  s.lose();
  n.run();
  p.publish("t", "before", 1);
  n.run();
  n.pause(0);
  n.advance(5000);                                              // the others give it up
  std::this_thread::sleep_for(std::chrono::milliseconds(110));  // epoch_now() has the real clock
  connect_options anew = persistent();
  anew.clean = true;
  n.begin_connect(1, s, anew);
  n.run();
  EXPECT_EQ(s.take(), "connack 00");
  n.subscribe(s, "t");
  s.lose();
  n.begin_connect(1, s, persistent());
  n.run();
  EXPECT_EQ(s.take(), "connack 00 present");
  n.go_on(0);
  n.advance(5000);
  p.publish("t", "after", 1);
  p.publish("u", "nobody wants it", 1);
  n.run();
  EXPECT_EQ(s.payloads(), "after");
  EXPECT_TRUE(s.open());
}

// Each CONNECT has a number, which may run ahead of the clock.
TEST_F(MoveSim, ASessionFollowsAClientThatHasConnectedVeryOften) {
  nodes& n = start();
  client& s = n.connect(0, "s", persistent());
  n.subscribe(s, "t");
  for (int i = 0; i < 300; ++i) {
    s.lose();
    n.begin_connect(0, s, persistent());
    n.run();
    EXPECT_EQ(s.take(), "connack 00 present");
  }
  for (size_t i = 1; i < 100; ++i) {
    s.lose();
    n.begin_connect(i % n.size(), s, persistent());
    n.run();
    EXPECT_EQ(s.take(), "connack 00 present");
  }
}

// Node 2 still has a message for the former session when node 1 claims the client.
TEST_F(MoveSim, WhatIsOnItsWayToTheFormerSessionReachesTheLaterOne) {
  nodes& n = start();
  client& p = n.connect(2, "p");
  client& s = offline_session(n, 0);
  n.pause(0);
  n.advance(5000);
  p.publish("t", "1", 1);
  n.run();
  n.begin_connect(1, s, persistent());
  n.run();
  EXPECT_EQ(s.take(), "connack 00");
  n.cut(0, 2);
  n.go_on(0);
  n.advance(500);
  n.heal(0, 2);
  n.advance(5000);
  EXPECT_EQ(numbers(n, 1, s), "1 ");
}

// So much does not go at once.
TEST_F(MoveSim, ALongQueueMovesInOrder) { move_long_queue(false); }
TEST_F(MoveSim, ALongQueueGoesToTheLaterSessionInOrder) { move_long_queue(true); }

void MoveSim::move_long_queue(bool later_session) {
  nodes& n = start();
  client& s = offline_session(n, 0);
  const std::string sent = queue_much(n, n.connect(2, "p"));
  if (later_session) {
    begin_later_session(n, s);
    n.advance(5000);
  }
  n.begin_connect(1, s, persistent());
  n.run();
  EXPECT_EQ(numbers(s), sent);
}

// The third node believes that the session is where it was.
TEST_F(MoveSim, WhatANodePublishesThatMissedTheMoveArrives) {
  for (const uint64_t ms : {100u, 5000u}) {
    SCOPED_TRACE(ms);
    nodes& n = start();
    client& p = n.connect(0, "p");
    client& s = offline_session(n, 2);
    n.pause(0);
    p.publish("t", "1", 1);
    p.publish("parent/p2p/s", "2", 1);
    n.begin_connect(1, s, persistent());
    n.advance(ms);
    n.go_on(0);
    n.advance(5000);
    EXPECT_EQ(sorted(s.payloads()), "1 2");
  }
}

// The former session is on its way to the later one when the client comes back to it.
TEST_F(MoveSim, AClientMayGoBackToTheNodeThatStoodStill) {
  for (uint64_t ms = 0; ms < 400; ms += 20) {
    SCOPED_TRACE(ms);
    nodes& n = start();
    client& s = offline_session(n, 0);
    const std::string sent = queue_much(n, n.connect(2, "p"));
    begin_later_session(n, s);
    n.advance(ms);
    n.begin_connect(0, s, persistent());
    n.advance(5000);
    EXPECT_EQ(sorted(numbers(n, 0, s)), sorted(sent));
  }
}

// The other node goes on with what has come, and gets the rest later.
TEST_F(MoveSim, AQueueSurvivesAStandstillOfItsNodeDuringTheMove) {
  for (uint64_t ms = 0; ms < 400; ms += 20) {
    SCOPED_TRACE(ms);
    nodes& n = start();
    client& s = offline_session(n, 0);
    const std::string sent = queue_much(n, n.connect(2, "p"));
    n.begin_connect(1, s, persistent());
    n.advance(ms);
    n.pause(0);
    n.advance(5000);
    n.go_on(0);
    n.advance(5000);
    EXPECT_EQ(sorted(numbers(n, 1, s)), sorted(sent));
  }
}

// It did not hear that the node began a new session for it.
TEST_F(MoveSim, AClientThatGaveUpWaitingIsToldThatItsSessionIsNew) {
  nodes& n = start();
  client& s = offline_session(n, 0);
  n.pause(0);
  n.begin_connect(1, s, persistent());
  n.advance(500);
  s.lose();
  n.advance(5000);
  n.begin_connect(1, s, persistent());
  n.run();
  EXPECT_EQ(s.take(), "connack 00");
}

TEST_F(MoveSim, AConnectWhoseClientHasGoneEndsNoSessionElsewhere) {
  nodes& n = start();
  client& s = offline_session(n, 0);
  n.pause(2);
  n.begin_connect(2, s, persistent());
  n.advance(1000);
  s.lose();
  n.begin_connect(0, s, persistent());
  n.run();
  n.go_on(2);
  n.advance(5000);
  EXPECT_EQ(s.take(), "connack 00 present");
  EXPECT_TRUE(s.open());
}

// Another member of the group, or the client again, gets what it has not acknowledged.
TEST_F(MoveSim, ASharedSubscriptionLosesNothingWithTheSessionOfANodeThatStoodStill) {
  nodes& n = start();
  client& p = n.connect(2, "p");
  client& s = n.connect(0, "s", persistent());
  s.auto_ack = false;
  n.subscribe(s, "$share/g/t");
  p.publish("t", "1", 1);
  n.run();
  EXPECT_EQ(s.payloads(), "1");
  client& other = n.connect(2, "other");
  n.subscribe(other, "$share/g/t");
  n.pause(0);
  s.lose();
  n.advance(5000);
  n.begin_connect(1, s, persistent());
  n.run();
  EXPECT_EQ(s.take(), "connack 00");
  n.go_on(0);
  n.advance(5000);
  EXPECT_EQ(other.payloads() + s.payloads(), "1");
}

// For a moment the other node still counts as silent, so no node is left to send a fence to.
TEST_F(MoveSim, OfTwoNodesOneStoodStillAndAClientMovesAtOnce) {
  for (uint64_t ms = 0; ms < 400; ms += 10) {
    SCOPED_TRACE(ms);
    nodes& n = start({1, 1});
    client& s = n.connect(0, "s", persistent());
    n.subscribe(s, "t");
    s.lose();
    n.pause(1);
    n.advance(5000);
    n.go_on(1);
    n.advance(ms);
    n.begin_connect(1, s, persistent());
    n.advance(3000);
    EXPECT_TRUE(s.take().starts_with("connack 00"));
    s.lose();
    n.begin_connect(0, s, persistent());
    n.advance(3000);
    EXPECT_TRUE(s.take().starts_with("connack 00"));
  }
}

TEST_F(MoveSim, ASessionMovesAlthoughARuleHasNotTakenItsLastMessageYet) {
  nodes& n = start();
  fake_rule& slow = n[0].bind_rule_to("up");
  slow.how = fake_rule::mode::hold;
  client& s = n.connect(0, "s", persistent());
  n.subscribe(s, "t");
  s.publish("up", "1", 1);
  n.run();
  s.lose();
  n.begin_connect(1, s, persistent());
  n.advance(3000);
  EXPECT_EQ(s.take(), "connack 00 present");
  slow.release_one();
  n.run();
}

TEST_F(MoveSim, ASubscriptionThatEndsAtOnceIsAnsweredToo) {
  nodes& n = start();
  client& s = n.connect(0, "s");
  s.subscribe("t");
  s.unsubscribe("t");
  n.run();
  EXPECT_EQ(s.take_packets().size(), 2u) << "SUBACK and UNSUBACK";
}

// The former node has given up the move meanwhile, and says so.
TEST_F(MoveSim, AClientDoesNotWaitForANodeThatKeepsItsSessionAfterAll) {
  for (int begin = 0; begin < 30; ++begin) {
    SCOPED_TRACE(begin);
    nodes& n = start();
    client& s = offline_session(n, 0);
    s.take();
    n.set_step(1);
    n.begin_connect(1, s, persistent());
    n.advance(begin);
    n.pause(1);
    n.set_step(10);
    n.advance(4000);
    n.go_on(1);
    n.advance(3000);
    EXPECT_TRUE(s.take().starts_with("connack 00"));
  }
}

}  // namespace
}  // namespace dunlin::sim
