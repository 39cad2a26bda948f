// Clients change their node while a third one stands still or is cut off.
#include <gmock/gmock.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/away_fixture.hpp"

namespace dunlin::sim {
namespace {

TEST_F(AwaySim, ADelayedMessageFollowsAClientThatMovedWhileItsNodeStoodStill) {
  for (const char* topic : {"$delayed/1/t", "$delayed/1/x/p2p/s"}) {
    nodes& n = begin();
    publish("late", topic);
    n.pause(1);
    s->lose();
    n.begin_connect(2, *s, stored);
    wait(5000);
    n.go_on(1);
    wait(5000);
    EXPECT_EQ(s->payloads(), "late") << topic;
  }
}

TEST_F(AwaySim, MessagesOfANodeThatStoodStillFollowASessionWhoseFormerNodeHasRestarted) {
  for (const bool starts_first : {false, true}) {
    nodes& n = begin();
    wait(10'000);
    n.pause(1);
    p->publish("t", "1", 1);
    p->publish("x/p2p/s", "2", 2);
    leave_unheard();
    if (starts_first) n.start(0);
    wait(5000);
    n.go_on(1);
    wait(minute);
    if (!starts_first) n.start(0);
    wait(8000);
    EXPECT_THAT(s->payloads(), testing::AnyOf("1 2", "2 1")) << starts_first;
    EXPECT_TRUE(n.all_ready());
  }
}

TEST_F(AwaySim, MessagesOfANodeThatWasCutOffWaitUntilTheFormerNodeKnowsWhereTheSessionIs) {
  // With the fixed seeds, node 2 answers node 0 while node 0 still suspects it.
  for (const uint64_t seed : {uint64_t{1545125189}, uint64_t{3976172850}, random_.seed()}) {
    SCOPED_TRACE(seed);
    nodes_.reset();
    random_ = fakes::seeded_random(seed);
    nodes& n = begin();
    wait(10'000);
    n.cut(1, 0), n.cut(1, 2);
    p->publish("t", "1", 1);
    leave_unheard();
    EXPECT_EQ(publish("2"), 0);
    n.heal(1, 0), n.heal(1, 2);
    wait(minute);
    n.pause(2);
    n.start(0);
    wait(1000);
    n.go_on(2);
    wait(8000);
    EXPECT_EQ(s->payloads(), "1 2");
    EXPECT_EQ(lost(), 0U);
  }
}

TEST_F(AwaySim, AMessageForSeveralClientsReachesOneThatHasMovedOnTheOtherSideOfASplit) {
  nodes& n = begin();
  client& near = n.connect(1, "near");
  client& stays = n.connect(0, "stays");
  n.subscribe(near, "t");
  n.subscribe(stays, "t");
  n.cut(1, 0), n.cut(1, 2);
  wait(5000);
  publish("1");
  come(2);
  wait(2 * minute);
  publish("2");
  p->publish("t", "retained", 1, true);
  wait(100);
  n.heal(1, 0), n.heal(1, 2);
  wait(15'000);
  for (client* c : {s, &near, &stays}) EXPECT_EQ(c->payloads(), "1 2 retained");
}

// Others subscribe too, at these nodes. The first message is published as the fault begins.
TEST_F(AwaySim, WhatASilentNodeHasTakenReachesAClientThatHasMovedAndAllOthersOnce) {
  for (const bool cut : {false, true})
    for (const std::vector<size_t>& at : {std::vector<size_t>{0}, {1}, {3}, {0, 1, 3}}) {
      nodes& n = begin({}, {2, 1, 1, 1});
      std::vector<client*> all = {s};
      for (const size_t node : at) {
        all.push_back(&n.connect(node, "at" + std::to_string(node)));
        n.subscribe(*all.back(), "t");
      }
      wait(10'000);
      for (const size_t other : {0, 2, 3}) cut ? n.cut(1, other) : n.pause(1);
      p->publish("t", "1", 1);
      wait(5000);
      come(2);
      p->publish("t", "2", 1);
      wait(100);
      for (const size_t other : {0, 2, 3}) cut ? n.heal(1, other) : n.go_on(1);
      wait(15'000);
      for (client* c : all)
        EXPECT_THAT(c->payloads(), testing::AnyOf("1 2", "2 1"))
            << c->id() << (cut ? " cut " : " pause ") << testing::PrintToString(at);
    }
}

TEST_F(AwaySim, InASplitOfTwoAgainstTwoClientsThatMoveOnTheirSideGetEachMessageOnce) {
  nodes& n = begin({}, {1, 1, 1, 1});  // 0 and 2 against 1 and 3
  client& near = n.connect(1, "near", stored);
  n.subscribe(near, "t", 2);
  wait(10'000);
  for (const size_t other : {0, 2}) n.cut(1, other), n.cut(3, other);
  p->publish("t", "1", 2);
  wait(5000);
  p->publish("t", "2", 2);
  wait(100);
  EXPECT_EQ(near.payloads(), "1 2");
  near.lose();
  n.begin_connect(3, near, stored);
  come(2);
  wait(5000);  // what is younger may come twice
  for (const size_t other : {0, 2}) n.heal(1, other), n.heal(3, other);
  wait(15'000);
  EXPECT_EQ(s->payloads(), "1 2");
  EXPECT_EQ(near.payloads(), "");
}

TEST_F(AwaySim, AMessageForSeveralGoesAlsoToANodeThatIsHeardALittleLater) {
  nodes& n = begin();
  for (const size_t node : {0, 1}) n.subscribe(n.connect(node, "at" + std::to_string(node)), "t");
  n.cut(1, 0), n.cut(1, 2);
  wait(10'000);
  come(2);
  n.heal(1, 0);
  for (int i = 0; i < 60; ++i) {
    if (i == 30) n.heal(1, 2);
    p->publish("t", "t", 1);
    wait(100);
  }
  wait(10'000);
  EXPECT_EQ(s->payloads().size(), 2 * 60 - 1u);
}

TEST_F(AwaySim, ASessionWaitsForTheBacklogThatItsNewNodeHasJustGot) {
  nodes& n = begin();
  client& there = n.connect(2, "there");
  n.subscribe(there, "t");
  n.cut(1, 0), n.cut(1, 2);
  wait(5000);
  publish("1");
  wait(5000);
  n.heal(1, 2);
  for (int i = 0; i < 100 && there.payloads().empty(); ++i) wait(50);
  s->lose();
  n.begin_connect(2, *s, stored);
  wait(1000);
  n.heal(1, 0);
  wait(10'000);
  EXPECT_EQ(s->payloads(), "1");
}

TEST_F(AwaySim, AStandstillRepeatsNoMessageThatHasArrived) {
  nodes& n = begin();
  n.subscribe(n.connect(1, "near"), "t");
  publish("old", "$delayed/1/t");
  wait(2000);
  EXPECT_EQ(s->payloads(), "old");
  come(2);
  n.pause(1);
  wait(5000);
  n.go_on(1);
  publish("new");
  wait(5000);
  EXPECT_EQ(s->payloads(), "new");
}

// The other nodes may give up on one that has not given up on them.
TEST_F(AwaySim, ASplitThatEndsAsItIsNoticedLosesNothingOfAClientThatMoves) {
  for (uint64_t ms = 1500; ms < 3500; ms += 100) {
    nodes& n = begin();
    for (const size_t node : {0, 1}) n.subscribe(n.connect(node, "at" + std::to_string(node)), "t");
    wait(6000);
    n.cut(1, 0), n.cut(1, 2);
    s->lose();
    n.begin_connect(2, *s, stored);
    std::set<std::string> due;
    for (uint64_t at = 0; at < 5000; at += 100) {
      if (at == ms) n.heal(1, 0), n.heal(1, 2);
      p->publish("t", *due.insert(std::to_string(at)).first, 1);
      wait(100);
    }
    wait(8000);
    for (const received& r : s->take_packets()) due.erase(r.payload);
    EXPECT_THAT(due, testing::IsEmpty()) << ms;
  }
}

TEST_F(AwaySim, ALateMessageDoesNotComeBackToAPublisherWithNoLocal) {
  nodes& n = begin();
  p->subscribe({{"t", {.qos = 1, .no_local = true}}});
  wait(10'000);
  n.cut(1, 0), n.cut(1, 2);
  wait(5000);
  publish("1");
  n.heal(1, 0), n.heal(1, 2);
  wait(15'000);
  EXPECT_EQ(s->payloads() + p->payloads(), "1");
}

TEST_F(AwaySim, AClientThatLeavesANodeWhichIsCutOffGetsWhatHasWaitedForThatNode) {
  for (uint64_t ms = 0; ms < 1000; ms += 100) {
    nodes& n = begin();
    n.cut(0, 1), n.cut(0, 2);
    wait(5000 + ms);
    publish("1");
    s->lose();
    come(1);
    n.heal(0, 1), n.heal(0, 2);
    wait(10'000);
    EXPECT_EQ(s->payloads(), "1") << ms;
  }
}

TEST_F(AwaySim, ANodeThatHearsTheFormerNodeOfAClientBeforeItsNewOneLosesNothing) {
  for (const uint64_t split_ms : {uint64_t{5000}, 2 * minute}) {
    nodes& n = begin();
    n.subscribe(*s, "$share/g/jobs");
    n.cut(1, 0), n.cut(1, 2);
    wait(split_ms);
    come(2);
    n.heal(1, 0);
    for (int i = 0; i < 60; ++i) {
      if (i == 30) n.heal(1, 2);
      p->publish("t", "t", 1);
      p->publish("x/p2p/s", "p", 1);
      p->publish("jobs", "j", 1);
      wait(100);
    }
    wait(15'000);
    const std::string got = s->payloads();
    for (const char c : {'t', 'p'}) EXPECT_EQ(std::ranges::count(got, c), 60) << c << split_ms;
    EXPECT_GE(std::ranges::count(got, 'j'), 60) << split_ms;
    // What node 0 wanted does not hold for ever.
    s->unsubscribe("t");
    wait(100);
    const auto forwarded = [&] {
      return n[1].total([](const metrics::counters& c) -> auto& { return c.forwarded; });
    };
    const uint64_t before = forwarded();
    publish("nobody");
    EXPECT_EQ(forwarded(), before);
  }
}

TEST_F(AwaySim, ANodeThatHearsTwoFormerNodesOfAClientBeforeItsNewOneLosesNothing) {
  nodes& n = begin({}, {2, 1, 1, 1});
  wait(6000);
  n.cut(1, 0), n.cut(1, 2), n.cut(1, 3);
  wait(5000);
  come(2), come(3);
  n.heal(1, 0), n.heal(1, 2);
  for (int i = 0; i < 60; ++i) {
    if (i == 40) n.heal(1, 3);
    p->publish("x/p2p/s", "p", 1);
    wait(100);
  }
  wait(15'000);
  EXPECT_EQ(std::ranges::count(s->payloads(), 'p'), 60);
}

TEST_F(AwaySim, MessagesFollowASessionThatLeftANodeWhichOnlyTheirPublisherDidNotHear) {
  nodes& n = begin();
  wait(10'000);
  n.cut(1, 0);
  wait(5000);
  EXPECT_EQ(publish("1"), 0);
  leave_unheard();
  n.heal(1, 0);
  start_again(0);
  EXPECT_EQ(s->payloads(), "1");
}

// The two connections come one after the other, and a node asks no node that counts as silent.
TEST_F(AwaySim, ANodeThatStartedDuringACutGetsItsBacklogSoonAfterIt) {
  for (uint64_t cut_ms = 5000; cut_ms < 6000; cut_ms += 100) {
    nodes& n = begin();
    n.cut(1, 0);
    wait(5000);
    EXPECT_EQ(publish("1"), 0);
    kill(0);
    n.start(0);
    wait(cut_ms);
    n.heal(1, 0);
    wait(8000);
    EXPECT_EQ(disk(0).waiting_entries(), 1u) << cut_ms;
  }
}

// The cut is too short for anybody to count as silent, and begins at each moment of the move.
TEST_F(AwaySim, AMoveWaitsForANodeThatHearsLateOfItsSubscriptions) {
  for (uint64_t after_ms = 0; after_ms <= 200; after_ms += 20) {
    nodes& n = begin();
    wait(6000);
    n.begin_connect(2, *s, stored);
    n.advance(after_ms);
    n.cut(1, 2);
    for (int i = 0; i < 12; ++i) {
      p->publish("t", "t", 1);
      p->publish("x/p2p/s", "p", 1);
      wait(100);
    }
    n.heal(1, 2);
    wait(8000);
    const std::string got = s->payloads();
    for (const char c : {'t', 'p'}) EXPECT_EQ(std::ranges::count(got, c), 12) << c << after_ms;
  }
}

TEST_F(AwaySim, TheRestartOfAThirdNodeDoesNotDelayAMove) {
  nodes& n = begin();
  n.connect(2, "resident", stored);
  for (size_t run = 1; run <= 20; ++run) {
    wait(4000);
    kill(2);
    n.start(2);
    while (!n.all_ready()) n.advance(10);
    n.advance(1000);
    s->take();
    n.begin_connect(run % 2, *s, stored);
    n.advance(1000);
    EXPECT_EQ(s->take(), "connack 00 present") << run;
    wait(3000);
  }
}

}  // namespace
}  // namespace dunlin::sim
