// Devices with a will "gone" while the network between the nodes is cut.
#include <string>
#include <utility>

#include "tests/sim/replay.hpp"
#include "tests/sim/wills_fixture.hpp"

namespace dunlin::sim {
namespace {

// The node goes on, and cannot ask the others before it has its network again.
TEST_F(ClusterWillsSim, AClientThatHasLeftANodeWithoutNetworkIsNotLost) {
  for (const bool clients_node_is_last : {false, true}) {
    nodes& n = start();
    client& watcher = n.connect(1, "watcher");
    n.subscribe(watcher, "state");
    client& c = n.make_client("c");
    come(c, 0, device());
    n.cut(0, 1), n.cut(0, 2);
    n.advance(5000);
    c.lose();
    come(c, 1, device());
    n.advance(5000);
    n.heal(0, 2);
    if (clients_node_is_last) n.advance(1500);
    n.heal(0, 1);
    n.advance(12'000);
    EXPECT_TRUE(c.open());
    EXPECT_EQ(count(watcher, "gone"), 0u);
    EXPECT_EQ(state(), "here");
  }
}

// The node forgets the others, and publishes the will.
TEST_F(ClusterWillsSim, AClientThatHasLeftANodeWithoutNetworkForMinutesIsNotShownAsLost) {
  for (const bool persistent : {false, true}) {
    nodes& n = start();
    client& c = n.make_client("c");
    come(c, 0, device(true, persistent));
    n.cut(0, 1), n.cut(0, 2);
    n.advance(5000);
    c.lose();
    come(c, 1, device(true, persistent));
    n.advance(90'000);
    n.heal(0, 1), n.heal(0, 2);
    n.advance(12'000);
    EXPECT_EQ(state(), "here") << persistent;
  }
}

// Node 0 has only asked node 1 for the client, and that one answers when node 2 is back.
// It gets the "here" from node 2 while the will waits, and must not take that for its own message.
TEST_F(ClusterWillsSim, AClientThatChangesSidesAsASplitEndsIsNotShownAsLost) {
  for (const bool have_same_stamp_number : {false, true})
    for (uint64_t cut : {5'000u, 60'900u, 61'100u})
      for (uint64_t ms = 0; ms <= 200; ms += 10) {
        if (have_same_stamp_number) fix_random_device(6);
        nodes& n = start();
        client& c = n.make_client("c");
        n.cut(2, 0), n.cut(2, 1);
        n.advance(cut);
        come(c, 0, device());
        n.advance(1000);
        n.pause(1);
        c.lose();
        n.advance(20);
        come(c, 2, device());
        n.heal(2, 0), n.heal(2, 1);
        n.advance(ms);
        n.go_on(1);
        n.advance(4000);
        EXPECT_EQ(state(), "here") << cut << " " << ms << " " << have_same_stamp_number;
      }
}

// The nodes cannot tell which CONNECT was the later one, and the connection that is left wins.
TEST_F(ClusterWillsSim, AClientOnBothSidesOfASplitAtOnceIsToldAsLostAfterItsKeepAlive) {
  nodes& n = start();
  n.cut(0, 1), n.cut(0, 2);
  n.advance(5000);
  connect_options o = device();
  o.keep_alive_s = 20;
  client &left = n.make_client("c"), &last = n.make_client("c");
  n.begin_connect(2, left, o), n.begin_connect(0, last, o);
  for (client* c : {&left, &last}) {
    n.advance(200);
    c->publish("state", "here", 1, true);
  }
  n.advance(200);
  last.lose();
  n.heal(0, 1), n.heal(0, 2);
  n.advance(10'000);
  EXPECT_TRUE(left.open());
  n.advance(22'000);
  EXPECT_EQ(state(), "gone");
}

TEST_F(ClusterWillsSim, AConnectThatItsClientHasGivenUpEndsNoConnectionAfterACut) {
  for (const bool persistent : {false, true}) {
    nodes& n = start();
    client& c = n.make_client("c");
    come(c, 2, device(true, persistent));
    n.cut(0, 2);
    client& attempt = n.make_client("c");
    n.begin_connect(0, attempt, device(true, persistent));
    n.advance(50);
    attempt.lose();
    n.advance(1400);
    n.heal(0, 2);
    n.advance(12'000);
    EXPECT_TRUE(c.open()) << persistent;
  }
}

// The node that keeps the will back is asked for the session, but the client has not come back.
TEST_F(ClusterWillsSim, AConnectThatItsClientHasGivenUpDoesNotHideItsLoss) {
  for (const auto& [persistent, ms] : {std::pair(false, 1300), {true, 1300}, {true, 300}}) {
    nodes& n = start();
    client& c = n.make_client("c");
    come(c, 2, device(true, persistent));
    n.cut(0, 2);
    n.cut(1, 2);
    client& attempt = n.make_client("c");
    n.begin_connect(0, attempt, device(true, persistent));
    n.advance(50);
    attempt.lose();
    c.lose();
    n.advance(ms);
    n.heal(0, 2);
    n.heal(1, 2);
    n.advance(12'000);
    EXPECT_EQ(state(), "gone") << persistent;
  }
}

// One of the two keeps the will, and publishes it when it has forgotten the others.
TEST_F(ClusterWillsSim, AClientThatMovesWhileTheKeeperOfItsWillIsCutOffIsNotLost) {
  for (const size_t alone : {1, 2}) {
    nodes& n = start();
    const size_t next = 3 - alone;
    client& c = n.make_client("c");
    come(c, 0, device());
    for (const size_t other : {size_t{0}, next}) n.cut(alone, other);
    n.advance(4000);
    come(c, next, device());
    n.advance(75'000);
    for (const size_t other : {size_t{0}, next}) n.heal(alone, other);
    n.advance(15'000);
    EXPECT_EQ(state(), "here") << alone;
  }
}

// The keeper of the will cannot know. The client's node finds the will when the split is over.
TEST_F(ClusterWillsSim, AClientThatMovesAsASplitBeginsIsNotShownAsLostForGood) {
  for (const size_t alone : {1, 2})
    for (const std::string_view payload : {"gone", ""}) {
      connect_options o = device();
      o.will->payload = payload;
      nodes& n = start();
      const size_t next = 3 - alone;
      client& c = n.make_client("c");
      come(c, 0, o);
      for (const size_t other : {size_t{0}, next}) n.cut(alone, other);
      come(c, next, o);
      n.advance(80'000);
      for (const size_t other : {size_t{0}, next}) n.heal(alone, other);
      n.advance(15'000);
      if (!c.open()) come(c, next, o);
      EXPECT_EQ(state(), "here") << alone << payload;
    }
}

TEST_F(ClusterWillsSim, AClientThatIsLostUnnoticedInALongSplitIsNotShownAsOnline) {
  nodes& n = start();
  client& c = n.make_client("c");
  come(c, 0, device());
  n.cut(0, 1), n.cut(0, 2);
  n.advance(80'000);
  c.publish("state", "here", 1, true);
  n.advance(70'000);
  c.forget_connection();
  n.heal(0, 1), n.heal(0, 2);
  n.advance(15'000);
  EXPECT_EQ(state(), "gone");
}

TEST_F(ClusterWillsSim, AfterASplitAClientStaysConnectedUnlessItsWillHasReplacedItsWord) {
  for (const std::string_view last_word : {"here", "gone", ""}) {
    nodes& n = start();
    client& c = n.connect(0, "c", device());
    client& other = n.connect(1, "other");
    other.publish("state", "gone", 1, true);
    n.run();
    if (!last_word.empty()) c.publish("state", last_word, 1, true);
    n.cut(0, 1), n.cut(0, 2);
    n.advance(5000);
    n.heal(0, 1), n.heal(0, 2);
    n.advance(15'000);
    EXPECT_TRUE(c.open()) << last_word;
  }
}

TEST_F(ClusterWillsSim, AClientWhoseWillWasPublishedInALongSplitIsToldToConnectAgain) {
  nodes& n = start();
  client& c = n.make_client("c");
  come(c, 0, device());
  n.cut(0, 1), n.cut(0, 2);
  n.advance(75'000);
  c.take();
  n.heal(0, 1), n.heal(0, 2);
  n.advance(6000);
  const std::string got = c.take();
  EXPECT_TRUE(got.starts_with("disconnect 80")) << got;
  EXPECT_FALSE(c.open());
}

TEST_F(ClusterWillsSim, AVisitToTheKeeperOfAWillInASplitDoesNotKeepItFromBeingPublished) {
  for (const size_t visited : {1, 2}) {
    nodes& n = start();
    client& c = n.make_client("c");
    come(c, 0, device());
    for (const size_t other : {1, 2}) n.cut(0, other);
    n.advance(4000);
    c.forget_connection();
    come(c, visited, device());
    n.advance(1000);
    c.forget_connection();
    come(c, 0, device());
    for (const size_t other : {1, 2}) n.heal(0, other);
    n.advance(10'000);
    ASSERT_TRUE(c.open());
    n.kill(0);
    n.advance(12'000);
    EXPECT_EQ(state(), "gone") << visited;
  }
}

TEST_F(ClusterWillsSim, AConnectionThatItsClientHasLeftInASplitDoesNotHideTheWillOfALaterOne) {
  for (const size_t former : {1, 2}) {
    nodes& n = start();
    client& c = n.make_client("c");
    come(c, former, device());
    n.cut(0, former);
    n.advance(4000);
    c.forget_connection();
    come(c, 0, device());
    n.advance(1000);
    n.kill(0);
    n.advance(80'000);
    EXPECT_EQ(state(), "gone") << former;
  }
}

TEST_F(ClusterWillsSim, TheWillOfAnEarlierConnectionDoesNotCountForALaterOne) {
  nodes& n = start({1, 1});
  client& c = n.make_client("c");
  come(c, 0, device());
  n.cut(0, 1);
  n.advance(4000);
  come(c, 0, device());
  n.advance(500);
  n.pause(0);
  c.lose();
  n.advance(80'000);
  n.go_on(0), n.heal(0, 1);
  n.advance(15'000);
  EXPECT_EQ(state(), "gone");
}

TEST_F(ClusterWillsSim, AfterACorrectionOfTheClocksTheLaterWordOfASplitStays) {
  for (const bool forward : {true, false}) {
    nodes& n = start({1, 1});
    n.time_of_day_ahead_ms = 3'600'000;
    n.kill(1), n.start(1);  // the two nodes have started with different times
    n.advance(5000);
    client &early = n.connect(1, "early"), &late = n.connect(0, "late");
    early.publish("other", "stamped", 1, true);
    n.run();
    if (!forward) n.time_of_day_ahead_ms = 0;
    n.cut(0, 1);
    early.publish("state", "early", 1, true);
    n.advance(4000);
    late.publish("state", "late", 1, true);
    n.heal(0, 1);
    n.advance(15'000);
    EXPECT_EQ(state(), "late") << forward;
  }
}

// The other nodes still count the first one as silent, and that one has found nobody silent.
TEST_F(ClusterWillsSim, AClientThatReturnsToANodeAsItsStandstillEndsDoesNotStayOffline) {
  for (int run = 0; run < 50; ++run) {
    nodes& n = start();
    client &former = n.make_client("c"), &c = n.make_client("c");
    come(former, 0, device());
    n.pause(0);
    n.advance(3500);
    former.lose();
    come(former, 1, device());
    n.begin_connect(0, c, device());
    n.advance(2000 + random_.below(1000));
    n.go_on(0);
    for (uint64_t ms = 0; ms < 12'000; ms += 10) {
      if (ms == 20 && former.open()) former.lose();  // its will races with the new "here"
      n.advance(10);
      if (c.take().find("connack 00") != std::string::npos) c.publish("state", "here", 1, true);
    }
    if (!c.open()) come(c, 0, device());
    EXPECT_EQ(state(), "here") << run;
  }
}

}  // namespace
}  // namespace dunlin::sim
