// A node gets the retained messages of one topic from two others, and the earlier one comes last.
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/routing/cluster/stamps.hpp"
#include "tests/sim/wills_fixture.hpp"

namespace dunlin::sim {
namespace {

class LateRetainedSim : public ClusterWillsSim {
 protected:
  // It is at node 2, which does not hear node 0.
  client& cut_off_watcher(std::string_view filter = "state") {
    nodes& n = start();
    client& watcher = n.connect(2, "watcher");
    n.subscribe(watcher, filter);
    n.cut(0, 2);
    n.advance(5000);
    return watcher;
  }
  // They keep no messages for a node that they have forgotten.
  nodes& start_without_disks() { return *(nodes_ = std::make_unique<nodes>(random_)); }
  // It is at node 0, which has forgotten the others.
  client& forgotten_watcher(const connect_options& o = {}) {
    nodes& n = start_without_disks();
    retain(1, "1");
    client& watcher = n.connect(0, "watcher", o);
    n.subscribe(watcher, "state");
    n.cut(0, 1), n.cut(0, 2);
    n.advance(70'000);
    watcher.take_packets();
    return watcher;
  }
  void retain(size_t at, std::string_view payload) {
    nodes_->connect(at, "p" + std::to_string(at)).publish("state", payload, 1, true);
    nodes_->advance(100);
  }
  void heal() {
    nodes_->advance(1000);
    nodes_->heal(0, 2);
    nodes_->advance(25'000);
  }
};

TEST_F(LateRetainedSim, ASubscriberAtANodeThatStoodStillHearsLastThatAMovedDeviceIsHere) {
  for (const size_t from : {0u, 1u}) {
    for (const bool persistent : {false, true}) {
      nodes& n = start();
      client& watcher = n.connect(2, "watcher");
      n.subscribe(watcher, "state");
      client& c = n.make_client("c");
      come(c, from, device(true, persistent));
      EXPECT_EQ(watcher.payloads(), "here");
      n.pause(2);
      n.advance(4000);
      come(c, 1 - from, device(true, persistent));
      n.advance(2000);
      n.go_on(2);
      n.advance(3000);
      const std::string heard = watcher.payloads();
      EXPECT_TRUE(heard == "gone here" || heard == "here gone here") << heard;
    }
  }
}

TEST_F(LateRetainedSim, WhatADeviceHasLeftAtANodeThatStoodStillDoesNotReplaceItsLaterWill) {
  for (const uint64_t ms : {1000u, 4000u, 70'000u}) {
    for (const bool persistent : {false, true}) {
      nodes& n = start();
      client &watcher = n.connect(2, "watcher"), &c = n.make_client("c");
      n.subscribe(watcher, "state");
      come(c, 0, device(true, persistent));
      n.advance(1000);
      n.pause(0);
      c.publish("state", "here", 1, true);
      c.lose();
      come(c, 1, device(true, persistent));
      n.advance(500);
      c.lose();
      n.advance(ms);
      n.go_on(0);
      n.advance(15'000);
      EXPECT_EQ(state(), "gone") << ms << " " << persistent;
      EXPECT_TRUE(watcher.payloads().ends_with("gone")) << ms << " " << persistent;
    }
  }
}

TEST_F(LateRetainedSim, NorDoesItIfTheDeviceCouldNotCloseThatConnection) {
  for (int run = 0; run < 10; ++run) {
    nodes& n = start();
    client &c = n.make_client("c"), &again = n.make_client("c");
    come(c, 0, device(true, true));
    n.advance(1000);
    n.pause(0);
    c.publish("state", "here", 1, true);
    come(again, 1, device(true, true));
    n.advance(500);
    again.lose();
    n.advance(4000);
    n.go_on(0);
    n.advance(15'000);
    EXPECT_EQ(state(), "gone") << run;
  }
}

TEST_F(LateRetainedSim, NorIfTheDeviceWasAtTheOtherNodeAMomentLater) {
  for (uint64_t ms = 0; ms < 500; ms += 100) {
    nodes& n = start();
    n.cut(0, 1), n.cut(0, 2);
    n.advance(5000 + ms);
    client &c = n.connect(0, "c", device()), &again = n.make_client("c");
    n.pause(0);
    c.publish("state", "here", 1, true);
    n.advance(100);
    come(again, 1, device());
    again.lose();
    n.advance(3000);
    n.heal(0, 1), n.heal(0, 2), n.go_on(0);
    n.advance(15'000);
    EXPECT_EQ(state(), "gone") << ms;
  }
}

TEST_F(LateRetainedSim, ADeviceThatComesJustBeforeAStandstillIsShownAsHere) {
  for (uint64_t ms = 0; ms < 500; ms += 50) {
    nodes& n = start();
    client& c = n.make_client("c");
    n.advance(ms);
    come(c, 1, device());
    n.begin_connect(0, c, device());
    for (int i = 0; c.take().find("connack 00") == std::string::npos; ++i) {
      ASSERT_LT(i, 300) << "no CONNACK";
      n.advance(10);
    }
    n.pause(0);
    c.publish("state", "here", 1, true);
    n.advance(1600);
    n.go_on(0);
    n.advance(1000);
    EXPECT_EQ(state(), "here") << ms;
  }
}

// Two shards may give the same stamp, and the nodes get the two messages in any order.
TEST_F(LateRetainedSim, OfTwoMessagesWithOneStampAllNodesKeepTheSame) {
  nodes& n = start({1, 1});
  const uint64_t stamp = stamps::at(wall_clock_ms());
  for (const size_t at : {0u, 1u})
    for (const char* payload : {at ? "a" : "b", at ? "b" : "a"}) {
      publish_batch b{.items = std::vector<publish_item>(1),
                      .from = {.what = core::publisher::kind::copy}};
      b.items[0].msg = mqtt::message::make({.topic = "state", .payload = payload, .retain = true});
      b.items[0].msg->set_stamp(stamp);
      caf::anon_send(n[at].dir().shards[0], std::move(b));
    }
  n.run();
  EXPECT_EQ(state(), "b");
}

TEST_F(LateRetainedSim, TheWillOfAShortConnectionIsCorrectedToo) {
  nodes& n = start();
  client &watcher = n.connect(1, "watcher"), &again = n.make_client("c");
  n.subscribe(watcher, "state");
  n.cut(0, 2);
  n.advance(5000);
  client& c = n.connect(0, "c", device());
  come(again, 2, device());
  c.lose();
  n.advance(2000);
  EXPECT_EQ(watcher.payloads(), "here gone here");
}

TEST_F(LateRetainedSim, WhatWaitedInAStandstillIsRetainedUnlessItsSenderHasLeftAndAnotherOneIs) {
  for (const bool leaves : {false, true}) {
    for (const bool another : {false, true}) {
      nodes& n = start();
      client& c = n.connect(0, "c");
      n.advance(1000);
      c.publish("state", "1", 1, true);
      n.run();
      n.pause(0);
      c.publish("state", "2", 1, true), c.publish("state", "3", 1, true);
      if (leaves) c.disconnect(), c.lose();
      n.advance(4000);
      if (another) retain(1, "4");
      n.go_on(0);
      n.advance(3000);
      EXPECT_EQ(state(), leaves && another ? "4" : "3") << leaves << another;
    }
  }
}

// The nodes forget each other, and keep no messages for each other.
TEST_F(LateRetainedSim, AfterALongSplitASubscriberHearsThatADeviceIsOnTheOtherSide) {
  for (const bool persistent : {false, true}) {
    nodes& n = start();
    client &watcher = n.connect(0, "watcher"), &c = n.make_client("c");
    n.subscribe(watcher, "state");
    come(c, 0, device(true, persistent));
    c.disconnect();
    retain(0, "gone");
    n.cut(0, 1), n.cut(0, 2);
    n.advance(70'000);
    come(c, 1, device(true, persistent));
    n.advance(1000);
    n.heal(0, 1), n.heal(0, 2);
    n.advance(15'000);
    EXPECT_EQ(watcher.payloads(), "here gone here") << persistent;
  }
}

TEST_F(LateRetainedSim, AfterALongSplitSubscribersGetTheValuesThatHaveChangedAndNoOthers) {
  nodes& n = start_without_disks();
  client &watcher = n.connect(0, "watcher"), &p = n.connect(1, "p");
  for (const char* topic : {"t/same", "t/untouched", "t/changed", "t/removed", "t/ours"})
    p.publish(topic, "1", 0, true);
  n.run();
  n.subscribe(watcher, "t/+");
  n.cut(0, 1), n.cut(0, 2);
  n.advance(70'000);
  p.publish("t/same", "1", 0, true), p.publish("t/removed", "", 0, true);
  for (const char* topic : {"t/changed", "t/new", "t/ours"}) p.publish(topic, "2", 0, true);
  n.advance(1000);
  watcher.publish("t/ours", "3", 0, true);
  n.advance(1000);
  watcher.take_packets();
  n.heal(0, 1), n.heal(0, 2);
  n.advance(15'000);
  std::map<std::string, std::string> heard;
  for (const received& r : watcher.take_packets()) heard[r.topic] += "[" + r.payload + "]";
  EXPECT_EQ(heard, (decltype(heard){{"t/changed", "[2]"}, {"t/new", "[2]"}, {"t/removed", "[]"}}));
}

TEST_F(LateRetainedSim, AfterALongSplitAValueComesFromNodesThatHaveRestartedMeanwhile) {
  client& watcher = forgotten_watcher();
  for (const size_t at : {1u, 2u}) nodes_->kill(at), nodes_->start(at), nodes_->advance(15'000);
  retain(1, "2");
  nodes_->heal(0, 1), heal();
  EXPECT_EQ(watcher.payloads(), "2");
}

TEST_F(LateRetainedSim, AfterALongSplitAValueComesByWayOfAThirdNode) {
  forgotten_watcher().disconnect();
  client& watcher = nodes_->connect(2, "other watcher");
  nodes_->subscribe(watcher, "state");
  retain(0, "2");
  nodes_->heal(0, 1);
  nodes_->advance(25'000);
  heal();
  EXPECT_EQ(watcher.payloads(), "2");
}

TEST_F(LateRetainedSim, AfterALongSplitARemovalWaitsForASubscriberThatIsOffline) {
  const connect_options persistent{.clean = false, .expiry_s = 3600};
  client& watcher = forgotten_watcher(persistent);
  watcher.disconnect();
  retain(1, "");
  nodes_->heal(0, 1), heal();
  nodes_->begin_connect(0, watcher, persistent);
  nodes_->advance(1000);
  EXPECT_EQ(count(watcher, ""), 2u);  // with the CONNACK
}

TEST_F(LateRetainedSim, WhatIsRetainedAfterALongSplitComesOnceAndInOrder) {
  client& watcher = forgotten_watcher();
  nodes_->heal(0, 1), nodes_->heal(0, 2);
  nodes_->advance(10'000);
  client& p = nodes_->connect(1, "p");
  std::string sent;
  for (int i = 2; i < 1500; ++i) {
    p.publish("state", std::to_string(i), 1, true);
    sent += (sent.empty() ? "" : " ") + std::to_string(i);
    nodes_->advance(20);
  }
  nodes_->advance(2000);
  EXPECT_EQ(watcher.payloads(), sent);
}

TEST_F(LateRetainedSim, TheRetainedMessageFollowsAllThatCameLateOnce) {
  client& watcher = cut_off_watcher();
  retain(0, "1"), retain(0, "2"), retain(1, "3");
  heal();
  const auto all = watcher.take_packets();
  ASSERT_EQ(all.size(), 4u);
  EXPECT_EQ(all[0].payload + all[1].payload + all[2].payload + all[3].payload, "3123");
  EXPECT_FALSE(all[3].retain);  // [MQTT-3.3.1-12]
}

TEST_F(LateRetainedSim, WhatIsLateIsDecidedByTheTimeOfDayAfterItsCorrection) {
  client& watcher = cut_off_watcher();
  nodes_->time_of_day_ahead_ms = 3'600'000;
  retain(0, "1"), retain(1, "2");
  heal();
  EXPECT_EQ(watcher.payloads(), "2 1 2");
}

TEST_F(LateRetainedSim, EachOfManyTopicsIsRepeatedOnce) {
  constexpr size_t topics = 3000;
  client& watcher = cut_off_watcher("many/a/+");
  for (const size_t at : {0u, 1u}) {
    client& p = nodes_->connect(at, "p" + std::to_string(at));
    for (size_t i = 0; i < topics; ++i) {
      p.publish("many/a/" + std::to_string(i), std::to_string(at), 1, true);
      if (i % 20 == 0) nodes_->advance(10);
    }
  }
  heal();
  const auto all = watcher.take_packets();
  ASSERT_EQ(all.size(), 3 * topics);
  std::map<std::string, std::string> heard;
  for (const received& r : all) heard[r.topic] += r.payload;
  for (const auto& [topic, payloads] : heard) ASSERT_EQ(payloads, "101") << topic;
}

TEST_F(LateRetainedSim, ARemovalIsRepeatedToo) {
  client& watcher = cut_off_watcher();
  retain(0, "1"), retain(1, "");
  heal();
  const auto all = watcher.take_packets();
  ASSERT_EQ(all.size(), 3u);
  EXPECT_EQ(all[2].payload, "");
  EXPECT_EQ(state(), "");
}

TEST_F(LateRetainedSim, NothingIsRepeatedIfTheLastOneSaysTheSame) {
  client& watcher = cut_off_watcher();
  retain(0, "1"), retain(0, "2"), retain(1, "2");
  heal();
  EXPECT_EQ(watcher.payloads(), "2 1 2");
}

// Node 2 has the last one from node 1 before they come.
TEST_F(LateRetainedSim, NothingIsRepeatedIfAllComeInOrder) {
  client& watcher = cut_off_watcher();
  retain(0, "1"), retain(0, "2");
  nodes_->advance(15'000);
  heal();
  EXPECT_EQ(watcher.payloads(), "1 2");
}

TEST_F(LateRetainedSim, NothingIsRepeatedForTwoPublishersAtTheSameMoment) {
  nodes& n = start();
  client& watcher = n.connect(0, "watcher");
  n.subscribe(watcher, "state");
  client &p = n.connect(0, "p"), &q = n.connect(1, "q");
  for (int round = 0; round < 10; ++round) {
    p.publish("state", "p", 1, true), q.publish("state", "q", 1, true);
    n.advance(2000);
    EXPECT_EQ(watcher.take_packets().size(), 2u);
  }
}

}  // namespace
}  // namespace dunlin::sim
