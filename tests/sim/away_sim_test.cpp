// Nodes with disks die, stand still or are cut off, and come back with their sessions.
#include <gmock/gmock.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>

#include "tests/fakes/fake_store.hpp"
#include "tests/sim/cluster_fixture.hpp"

namespace dunlin::sim {
namespace {

constexpr uint64_t minute = 60'000;
const connect_options stored = persistent(7200);

// The client s at node 0 has a stored session that subscribes to t; p is at node 1.
class AwaySim : public ClusterSim {
 protected:
  nodes& begin(const proto::Store& store = {}, const std::vector<size_t>& reactors = {2, 1, 1}) {
    nodes_ = std::make_unique<nodes>(random_, reactors, proto::Limits{}, store);
    s = &nodes_->connect(0, "s", stored);
    p = &nodes_->connect(1, "p");
    nodes_->subscribe(*s, "t", 2);
    return *nodes_;
  }
  void wait(uint64_t ms) {
    nodes_->set_step(50);
    nodes_->advance(ms);
    nodes_->set_step(10);
  }
  void kill(size_t i) {
    nodes_->kill(i);
    wait(2000);
  }
  void start_again(size_t i) {
    nodes_->start(i);
    wait(8000);
    EXPECT_TRUE(nodes_->all_ready());
  }
  // Returns the code of PUBACK, or -1.
  int publish(std::string_view payload, std::string_view topic = "t",
              const mqtt::publish_properties& props = {}) {
    p->publish(topic, payload, 1, false, props);
    nodes_->run();
    const auto got = p->take_packets();
    return got.empty() ? -1 : static_cast<int>(got[0].code);
  }
  std::string come(size_t to, const connect_options& o = stored) {
    nodes_->begin_connect(to, *s, o);
    wait(4000);
    return s->payloads();
  }
  // More messages than an offline session has in memory.
  void fill_queues(std::string_view topic) {
    for (int i = 0; i < 1000; ++i) {
      p->publish(topic, std::string(1000, 'x'), 1);
      if (i % 50 == 0) nodes_->run();
    }
    wait(100);
  }
  // The node of the publisher does not hear that s goes to node 2, nor that node 0 ends.
  void leave_unheard() {
    wait(5000);
    come(2);
    kill(0);
  }
  fakes::fake_store& disk(size_t i) {
    return static_cast<fakes::fake_store&>(*(*nodes_)[i].dir().disk);
  }
  uint64_t lost() {
    return (*nodes_)[1].total([](const metrics::counters& c) -> auto& { return c.forwards_lost; });
  }

  client *s = nullptr, *p = nullptr;
};

TEST_F(AwaySim, WhatIsPublishedDuringARestartOfTenMinutesArrivesInOrder) {
  nodes& n = begin();
  n.kill(0);
  p->publish("t", "1", 1);  // before the others know
  wait(10 * minute);
  EXPECT_EQ(p->take_packets().size(), 1u);
  EXPECT_EQ(publish("2"), 0);
  start_again(0);
  EXPECT_EQ(publish("3"), 0);
  EXPECT_EQ(come(0), "1 2 3");
  EXPECT_EQ(lost(), 0u);
}

TEST_F(AwaySim, WhatADeadNodeHadTakenAndNotStoredComesAgain) {
  nodes& n = begin();
  s->lose();
  n.hang_disk(0);
  EXPECT_EQ(publish("1"), -1);
  kill(0);
  EXPECT_EQ(p->take_packets().size(), 1u);
  n.hang_disk(0, false);
  start_again(0);
  EXPECT_EQ(come(0), "1");
}

TEST_F(AwaySim, ASplitOfHoursLosesAndRepeatsNothing) {
  nodes& n = begin();
  n.net().cut(nodes::address(0), nodes::address(1));  // it arrives, and its answer does not
  p->publish("t", "1", 2);
  n.advance(200);
  n.cut(0, 1), n.cut(0, 2);
  wait(120 * minute);
  p->publish("t", "2", 2);
  n.run();
  n.heal(0, 1), n.heal(0, 2);
  wait(15'000);
  EXPECT_EQ(s->payloads(), "1 2");
}

TEST_F(AwaySim, PublishersWaitForTheDiskOfTheirOwnNodeAndHearWhenItIsFull) {
  nodes& n = begin();
  kill(0);
  n.hang_disk(1);
  EXPECT_EQ(publish("1"), -1);
  n.hang_disk(1, false);
  EXPECT_EQ(publish("2"), 0);
  n.fill_disk(1);
  EXPECT_EQ(publish("3"), 0x97);
  n.fill_disk(1, false);
  EXPECT_EQ(publish("4"), 0);
  start_again(0);
  EXPECT_EQ(come(0), "1 2 4");
}

TEST_F(AwaySim, TheBacklogOutlivesItsOwnNode) {
  begin();
  kill(0);
  EXPECT_EQ(publish("1", "x/p2p/s"), 0);
  kill(1);
  start_again(1);
  start_again(0);
  EXPECT_EQ(come(2), "1");
}

TEST_F(AwaySim, ABacklogThatIsSlowCostsNoOtherClientItsSession) {
  nodes& n = begin();
  client& other = n.connect(2, "other", stored);
  n.pause(0);
  wait(5000);
  publish("1");
  n.hang_disk(1);
  n.go_on(0);
  wait(5000);
  n.begin_connect(0, other, stored);
  wait(7000);
  EXPECT_EQ(other.take(), "connack 00 present");
  n.hang_disk(1, false);
}

TEST_F(AwaySim, AClientWaitsWhileItsOldNodeReadsItsLongQueue) {
  nodes& n = begin();
  s->lose();
  fill_queues("t");
  disk(0).hold_reads();
  n.begin_connect(2, *s, stored);
  wait(5000);
  EXPECT_EQ(s->take(), "");
  disk(0).release_reads();
  wait(1000);
  EXPECT_THAT(s->take(), testing::StartsWith("connack 00 present"));
}

TEST_F(AwaySim, MessagesOfAFormerSessionDoNotWaitForTheLongQueueOfTheLaterOne) {
  nodes& n = begin();
  s->lose();
  fill_queues("t");
  wait(1000);  // what node 0 has not confirmed would come twice
  kill(0);
  come(2);
  n.subscribe(*s, "u");
  s->lose();
  fill_queues("u");
  disk(2).hold_reads();
  start_again(0);
  // Otherwise a move could overtake them.
  EXPECT_EQ(disk(2).waiting_entries(), 2000u);
  disk(2).release_reads();
}

TEST_F(AwaySim, ANodeThatStopsReadsFewLargeQueuesAtATimeAndShortOnesDoNotWait) {
  nodes& n = begin();
  s->lose();
  for (int i = 0; i < 30; ++i) {
    client& c = n.connect(0, "large" + std::to_string(i), stored);
    n.subscribe(c, "much");
    c.lose();
  }
  fill_queues("much");
  disk(0).hold_reads();
  n[0].dir().draining = true;
  for (const auto& r : n[0].dir().registries) caf::anon_send(r, hand_over_sessions{});
  wait(3000);
  const auto sessions = [](const metrics::counters& c) -> auto& { return c.sessions; };
  EXPECT_EQ(n[0].total(sessions), 30u);
  EXPECT_LE(disk(0).release_reads(), 2 * 4u);
  wait(5000);
  EXPECT_EQ(n[0].total(sessions), 0u);
}

TEST_F(AwaySim, MessagesExpireWhileTheyWait) {
  begin();
  kill(0);
  mqtt::publish_properties props;
  props.message_expiry_interval = 60;
  publish("short", "t", props);
  props.message_expiry_interval = 600;
  publish("long", "t", props);
  wait(2 * minute);
  start_again(0);
  EXPECT_EQ(come(0), "long");
}

TEST_F(AwaySim, AClientThatWentElsewhereGetsWhatItMissedAndNothingTwice) {
  nodes& n = begin();
  s->lose();
  publish("1");
  kill(0);
  publish("2");
  EXPECT_EQ(come(2), "");
  n.subscribe(*s, "t");
  publish("3");
  wait(10 * minute);
  publish("4");
  EXPECT_EQ(s->payloads(), "3 4");
  start_again(0);
  EXPECT_EQ(s->payloads(), "1 2");
}

TEST_F(AwaySim, ACleanStartElsewhereEndsTheSessionOnTheDisk) {
  begin();
  kill(0);
  publish("1");
  come(2, {});
  s->disconnect();
  start_again(0);
  EXPECT_EQ(publish("2"), 0x10);
  EXPECT_EQ(come(0), "");
}

TEST_F(AwaySim, AClientWithoutAStoredSessionGetsNoOldCommands) {
  begin();
  come(0, {});
  kill(0);
  publish("old", "x/p2p/s");
  come(2, {});
  start_again(0);
  EXPECT_EQ(s->payloads(), "");
}

TEST_F(AwaySim, OtherMembersOfASharedSubscriptionGetItsShare) {
  nodes& n = begin();
  client& other = n.connect(2, "other", stored);
  n.subscribe(*s, "$share/g/work"), n.subscribe(other, "$share/g/work");
  kill(0);
  publish("1", "work"), publish("2", "work");
  EXPECT_EQ(other.payloads(), "1 2");
  other.unsubscribe("$share/g/work");
  n.run();
  publish("3", "work");
  start_again(0);
  EXPECT_EQ(come(0), "3");
}

TEST_F(AwaySim, AMemberKeepsAMessageOnItsDiskUntilTheNextOneHasIt) {
  nodes& n = begin();
  n.subscribe(*s, "$share/g/work");
  s->lose();
  n.run();
  publish("1", "work");
  client& other = n.connect(2, "other", stored);
  n.net().cut(nodes::address(0), nodes::address(2));
  other.subscribe("$share/g/work", 1);
  n.advance(400);
  kill(0);
  n.heal(0, 2);
  start_again(0);
  EXPECT_EQ(other.payloads(), "1");
}

TEST_F(AwaySim, TheWillComesThoughItsSessionIsBackAtOnce) {
  nodes& n = begin();
  connect_options o = stored;
  o.will.emplace();
  o.will->topic = "will", o.will->payload = "gone";
  come(0, o);
  n.subscribe(*p, "will");
  kill(0);
  start_again(0);
  EXPECT_EQ(p->payloads(), "gone");
}

// -- limits --

TEST_F(AwaySim, AFullBacklogKeepsWhatItHasAndCountsTheRest) {
  proto::Store limits;
  limits.set_away_bytes_max(10);
  begin(limits);
  kill(0);
  publish("1"), publish("2");
  EXPECT_EQ(lost(), 1u);
  start_again(0);
  EXPECT_EQ(come(0), "1");
}

TEST_F(AwaySim, ANodeThatIsAwayForTooLongIsGivenUp) {
  proto::Store limits;
  limits.set_away_s(100);
  begin(limits);
  kill(0);
  publish("1");
  wait(2 * minute);
  EXPECT_EQ(lost(), 1u);
  EXPECT_EQ(publish("2"), 0x10);
  start_again(0);
  publish("3");
  EXPECT_EQ(come(0), "3");
}

TEST_F(AwaySim, ANodeThatIsRemovedIsGivenUpEverywhere) {
  nodes& n = begin();
  n[0].others().leave();
  n.run();
  kill(0);
  EXPECT_EQ(publish("1"), 0);
  n[2].others().remove("n0", [](bool removed) { EXPECT_TRUE(removed); });
  wait(2000);
  EXPECT_EQ(lost(), 1u);
  EXPECT_EQ(publish("2"), 0x10);
}

TEST_F(AwaySim, TheFirstMemberThatIsBackGetsWhatAnotherOneHasBroughtFromItsNode) {
  nodes& n = begin();
  client& other = n.connect(2, "other", stored);
  for (client* member : {s, &other}) {
    n.subscribe(*member, "$share/g/jobs");
    member->lose();
  }
  for (int i = 0; i < 20; ++i) publish("x", "jobs");
  n[2].dir().draining = true;
  for (const auto& r : n[2].dir().registries) caf::anon_send(r, hand_over_sessions{});
  wait(3000);
  EXPECT_EQ(come(0).size(), 2 * 20 - 1u);
}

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
  EXPECT_EQ(lost(), 0u);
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

TEST_F(AwaySim, AFullDiskRefusesNoDelayedMessageOfAnotherNode) {
  nodes& n = begin();
  s->lose();
  publish("late", "$delayed/1/t");
  n.fill_disk(0);
  wait(3000);
  n.fill_disk(0, false);
  wait(1000);
  kill(0);
  start_again(0);
  EXPECT_EQ(come(0), "late");
}

// Each of two nodes compares the other's retained messages with its own at another moment.
TEST_F(AwaySim, ANodeGetsReadyWhileRetainedMessagesChange) {
  nodes& n = begin();
  for (int round = 0; round < 500; ++round) {
    kill(2);
    n.start(2);
    for (int i = 0; i < 40; ++i) {
      if (random_.one_in(4)) p->publish("state", std::to_string(100 * round + i), 0, true);
      n.advance(10);
    }
    for (int i = 0; i < 30 && !n.all_ready(); ++i) wait(500);
    ASSERT_TRUE(n.all_ready()) << round;
  }
}

}  // namespace
}  // namespace dunlin::sim
