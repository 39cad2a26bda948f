// Nodes with disks die, stand still or are cut off, and come back with their sessions.
#include <gmock/gmock.h>

#include <optional>
#include <string>

#include "tests/sim/away_fixture.hpp"

namespace dunlin::sim {
namespace {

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

TEST_F(AwaySim, ABacklogDoesNotBringBackARetainedMessageThatWasDeletedMeanwhile) {
  for (const bool sender_restarts : {false, true}) {
    nodes& n = begin();
    n.kill(0);
    p->publish("state", "on", 1, true);  // before the others know, so it goes to the backlog
    wait(2 * minute);
    p->publish("state", "", 1, true);
    n.run();
    if (sender_restarts) kill(1), kill(2), n.start(1), start_again(2);
    n.start(0);
    wait(5000);  // before the first periodic comparison
    client& late = n.connect(0, "late");
    late.subscribe("state", 1);
    n.run();
    EXPECT_EQ(late.take(), "suback 01") << sender_restarts;
  }
}

TEST_F(AwaySim, ASubscriberGetsNoDeletionOfARetainedMessageThatItsNodeNeverHad) {
  proto::Store limits;
  limits.set_away_s(200);
  nodes& n = begin(limits);
  kill(0);
  wait(5 * minute);
  for (const char* payload : {"on", ""}) p->publish("state", payload, 1, true);
  n.run();
  start_again(0);
  kill(2);  // once node 0 has given it up, copies are passed on to subscribers
  wait(5 * minute);
  client& watcher = n.connect(0, "watcher");
  n.subscribe(watcher, "state");
  n.cut(0, 1);
  wait(2 * minute);
  n.heal(0, 1);
  wait(minute);
  EXPECT_EQ(watcher.take(), "");
}

// A node that returns gets all of them at once.
TEST_F(AwaySim, ANodeThatIsAloneRemembersALimitedNumberOfDeletions) {
  nodes& n = begin({}, {1, 1});
  kill(0);
  for (int i = 0; i < 105'000; ++i) {
    p->publish("state/" + std::to_string(i), "", 0, true);
    if (i % 500 == 0) n.run();  // those with the same stamp are forgotten together
  }
  wait(minute);
  EXPECT_THAT(n[1].dir().retained.removals.load(),
              testing::AllOf(testing::Ge(100'000u), testing::Lt(100'500u)));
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
