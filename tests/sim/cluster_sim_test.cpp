// Several nodes are one broker for their clients.
#include <string>
#include <vector>

#include "broker/routing/cluster/peer_interests.hpp"
#include "tests/sim/cluster_fixture.hpp"

namespace dunlin::sim {
namespace {

// The first one finds nobody at the addresses of the others yet, and then they find it.
TEST_F(ClusterSim, NodesThatStartShortlyAfterEachOtherAreSoonReady) {
  nodes& n = start();
  for (int round = 0; round < 30; ++round) {
    const uint64_t between = 10 + random_.below(50);
    for (size_t i = 0; i < n.size(); ++i) n.kill(i);
    for (size_t i = 0; i < n.size(); ++i) n.start(i), n.advance(between);
    n.advance(1000);
    EXPECT_TRUE(n.all_ready()) << between << " ms";
  }
}

TEST_F(ClusterSim, ASubscriberGetsWhatIsPublishedAtAnyNode) {
  nodes& n = start({1, 3, 2});
  client& s = n.connect(0, "s");
  n.subscribe(s, "a/b", 2), n.subscribe(s, "x/+", 2), n.subscribe(s, "+/y/#", 2);
  for (size_t at = 0; at < n.size(); ++at) {
    client& p = n.connect(at, "p" + std::to_string(at));
    for (const char* topic : {"a/b", "x/1", "1/y/2"})
      for (uint8_t qos : {0, 1, 2}) {
        p.publish(topic, "m", qos);
        n.run();
        EXPECT_EQ(s.payloads(), "m") << topic << " at n" << at << " with QoS " << int(qos);
      }
  }
}

TEST_F(ClusterSim, ASubackMeansThatAllNodesKnowTheSubscription) {
  nodes& n = start({1, 3});
  client& p = n.connect(1, "p");
  client& s = n.connect(0, "s");
  for (const std::string filter : {"a/b", "x/+", "+/y/z", "#"}) {
    s.subscribe(filter, 1);
    do n.advance(10);
    while (s.take() != "suback 01");
    p.publish(filter == "x/+" ? "x/1" : filter == "+/y/z" ? "1/y/z" : "a/b", filter, 1);
    n.run();
    EXPECT_EQ(s.payloads(), filter);
    s.unsubscribe(filter);
    n.run();
    s.take();
  }
}

TEST_F(ClusterSim, AfterUnsubscribeNothingComesFromOtherNodes) {
  nodes& n = start({3, 1});
  client& s = n.connect(0, "s");
  client& p = n.connect(1, "p");
  n.subscribe(s, "a/b"), n.subscribe(s, "x/+");
  s.unsubscribe("a/b"), s.unsubscribe("x/+");
  n.run();
  s.take();
  p.publish("a/b", "1", 1), p.publish("x/1", "2", 1);
  n.run();
  EXPECT_EQ(s.take(), "");
  EXPECT_EQ(p.take(), "puback 1 10; puback 2 10");
  EXPECT_EQ(n[1].total([](const metrics::counters& c) -> auto& { return c.forwarded; }), 0u);
}

// One client leaves a topic and another one comes to it, so near to each other that the shard
// handles both in one turn.
TEST_F(ClusterSim, ATopicThatIsLeftAndTakenAtOnceStaysKnown) {
  nodes& n = start({1, 1});
  client& before = n.connect(0, "before");
  client& after = n.connect(0, "after");
  client& p = n.connect(1, "p");
  n.subscribe(before, "t"), n.subscribe(before, "+/w");
  before.unsubscribe("t"), before.unsubscribe("+/w");
  after.subscribe("t", 1), after.subscribe("+/w", 1);
  n.run();
  after.take();
  p.publish("t", "1", 1), p.publish("x/w", "2", 1);
  n.run();
  EXPECT_EQ(after.payloads(), "1 2");
}

TEST_F(ClusterSim, SubscribersOnAllNodesGetEachMessageOnceAndInOrder) {
  nodes& n = start({1, 3, 2});
  std::vector<client*> all;
  for (size_t at = 0; at < n.size(); ++at)
    for (const char* filter : {"a/b", "a/+", "#"}) {
      all.push_back(&n.connect(at, "s" + std::to_string(all.size())));
      n.subscribe(*all.back(), filter), n.subscribe(*all.back(), "a/#");
    }
  client& p = n.connect(1, "p");
  std::string want;
  for (int i = 0; i < 100; ++i) {
    const std::string m = std::to_string(i);
    p.publish("a/b", m, static_cast<uint8_t>(i % 3));
    want += (i ? " " : "") + m;
    if (i % 10 == 0) n.advance(10);
  }
  n.run();
  for (client* s : all) EXPECT_EQ(s->payloads(), want) << s->id();
}

TEST_F(ClusterSim, APublisherWaitsUntilTheOtherNodeHasTheMessage) {
  nodes& n = start({1, 1});
  client& s = n.connect(0, "s");
  client& p = n.connect(1, "p");
  n.subscribe(s, "t", 2);
  n.net().cut(n.address(1), n.address(0));
  p.publish("t", "1", 1), p.publish("t", "2", 2);
  n.advance(500);
  EXPECT_EQ(p.take(), "");
  n.net().heal(n.address(1), n.address(0));
  n.run();
  EXPECT_EQ(p.take(), "puback 1; pubrec 2; pubcomp 2");
  EXPECT_EQ(s.payloads(), "1 2");
}

TEST_F(ClusterSim, APublisherHearsThatNobodySubscribesOnAnyNode) {
  nodes& n = start();
  client& s = n.connect(0, "s");
  client& p = n.connect(1, "p");
  n.subscribe(s, "t");
  p.publish("none", "1", 1), p.publish("t", "2", 1), p.publish("x/p2p/nobody", "3", 1);
  n.run();
  EXPECT_EQ(p.take(), "puback 1 10; puback 2; puback 3 10");
}

TEST_F(ClusterSim, AMessageForOneClientFindsItOnItsNode) {
  nodes& n = start({1, 3, 2});
  client& s = n.connect(0, "s");
  client& p = n.connect(1, "p");
  p.publish("x/p2p/s", "1", 1);
  n.run();
  EXPECT_EQ(s.take(), "x/p2p/s=1 q1");
  EXPECT_EQ(p.take(), "puback 1");
}

TEST_F(ClusterSim, NodesFindOutThatTheyHaveMissedASubscription) {
  nodes& n = start({1, 1});
  client& s = n.connect(0, "s");
  client& p = n.connect(1, "p");
  n.subscribe(s, "t");
  const auto damage = std::make_shared<proto::Interests>();
  damage->add_removed(topic_key("t"));
  caf::anon_send(n[1].dir().shards[0], learn{0, 0, damage});
  p.publish("t", "1", 1);
  n.run();
  EXPECT_EQ(p.take(), "puback 1 10");
  n.advance(11'000);
  p.publish("t", "2", 1);
  n.run();
  EXPECT_EQ(s.payloads(), "2");
}

// -- what else publishes ------------------------------------------------------

TEST_F(ClusterSim, AWillReachesSubscribersOnOtherNodes) {
  nodes& n = start();
  client& s = n.connect(0, "s");
  n.subscribe(s, "will");
  mqtt::will_message will;
  will.topic = "will", will.payload = "gone", will.qos = 1;
  n.connect(1, "c", {.will = will}).lose();
  n.run();
  EXPECT_EQ(s.payloads(), "gone");
}

TEST_F(ClusterSim, ADelayedMessageReachesSubscribersOnOtherNodesWhenItIsDue) {
  nodes& n = start({1, 3});
  client& s = n.connect(0, "s");
  client& p = n.connect(1, "p");
  n.subscribe(s, "t");
  p.publish("$delayed/5/t", "x", 1), p.publish("$delayed/5/x/p2p/s", "y", 1);
  n.advance(4500);
  EXPECT_EQ(s.payloads(), "");
  n.advance(1000);
  EXPECT_EQ(s.take_packets().size(), 2u);
}

TEST_F(ClusterSim, ARuleGetsWhatTheClientsOfItsNodePublish) {
  nodes& n = start({1, 1});
  client& s = n.connect(0, "s");
  client& p = n.connect(1, "p");
  n.subscribe(s, "up");
  fake_rule &here = n[0].bind_rule_to("up"), &there = n[1].bind_rule_to("up");
  p.publish("up", "1", 1);
  n.run();
  EXPECT_EQ(s.payloads(), "1");
  EXPECT_EQ(here.records.size(), 0u);
  EXPECT_EQ(there.records.size(), 1u);
}

TEST_F(ClusterSim, AnInboundRuleReachesClientsOfOtherNodes) {
  nodes& n = start({2, 1});
  client& s = n.connect(0, "s");
  n.subscribe(s, "down");
  const rules::inbound_message met{"down", "", "a", 1, {}, "", {}};
  const rules::inbound_message one_client{"x/p2p/s", "shown", "b", 1, {}, "", {}};
  const rules::inbound_message none{"none", "", "c", 1, {}, "", {}};
  for (size_t i = 0; i < 2; ++i) n[i].bind_rule_to("none");  // takes only what clients publish
  const auto answer = n[1].inject({met, one_client, none});
  n.run();
  EXPECT_EQ(*answer, "met met no_receiver");
  const std::string got = s.take();
  EXPECT_NE(got.find("down=a q1"), std::string::npos) << got;
  EXPECT_NE(got.find("shown=b q1"), std::string::npos) << got;
}

// The clocks of the two nodes do not agree.
TEST_F(ClusterSim, AMessageExpiresOnAnotherNodeWhenItsTimeIsOver) {
  nodes& n = start({1, 1});
  client& s = n.connect(0, "s", persistent());
  client& p = n.connect(1, "p");
  n.subscribe(s, "t");
  s.disconnect();
  n.run();
  p.publish("t", "short", 1, false, {.message_expiry_interval = 10});
  p.publish("t", "long", 1, false, {.message_expiry_interval = 30});
  n.advance(20'000);
  n.begin_connect(0, s, persistent());
  n.run();
  const auto got = s.take_packets();
  ASSERT_EQ(got.size(), 2u);
  EXPECT_EQ(got[1].payload, "long");
  EXPECT_NEAR(got[1].expiry_s.value_or(0), 10, 1);
}

TEST_F(ClusterSim, ASlowSubscriberHoldsBackItsPublishersOnOtherNodesAndNobodyElse) {
  proto::Limits limits;
  limits.set_output_high_bytes(4000);
  limits.set_output_low_bytes(1000);
  limits.set_slow_grace_ms(10'000);
  nodes_ = std::make_unique<nodes>(random_, std::vector<size_t>{1, 1}, limits);
  nodes& n = *nodes_;
  client &slow = n.connect(0, "slow"), &fast = n.connect(0, "fast");
  client &p = n.connect(1, "p"), &q = n.connect(1, "q");
  n.subscribe(slow, "slow"), n.subscribe(fast, "fast");
  slow.connection().block();
  for (int i = 0; i < 20; ++i) {
    p.publish("slow", std::string(1000, 'x'), 1), q.publish("fast", "x", 1);
    n.advance(10);
  }
  n.advance(100);
  EXPECT_LT(p.take_packets().size(), 20u);
  EXPECT_EQ(q.take_packets().size(), 20u);
  slow.connection().unblock();
  n.run();
  EXPECT_EQ(slow.take_packets().size(), 20u);
}

// -- clients that move --------------------------------------------------------

TEST_F(ClusterSim, ASessionFollowsItsClient) {
  nodes& n = start({1, 3, 2});
  client& s = n.connect(0, "s", persistent());
  client& p = n.connect(1, "p");
  n.subscribe(s, "t");
  for (size_t at : {1, 2, 0, 2}) {
    s.lose();
    n.run();
    p.publish("t", "missed", 1);
    n.run();
    n.begin_connect(at, s, persistent());
    n.run();
    EXPECT_EQ(s.take(), "connack 00 present; t=missed q1") << "at n" << at;
    p.publish("t", "x", 1);
    n.run();
    EXPECT_EQ(s.payloads(), "x") << "at n" << at;
  }
}

TEST_F(ClusterSim, ASessionMovesWhileAThirdNodeStandsStill) {
  nodes& n = start();
  client& s = n.connect(0, "s", persistent());
  n.subscribe(s, "t");
  n.pause(2);
  n.begin_connect(1, s, persistent());
  n.advance(6000);
  EXPECT_EQ(s.take(), "connack 00 present");
  client& p = n.connect(1, "p");
  p.publish("t", "x", 1);
  n.run();
  EXPECT_EQ(s.payloads(), "x");
}

// -- faults -------------------------------------------------------------------

TEST_F(ClusterSim, ConnectionsThatBreakUnderTrafficLoseNothing) {
  nodes& n = start({1, 3});
  client& s = n.connect(0, "s");
  client& p = n.connect(1, "p");
  n.subscribe(s, "t", 2);
  std::string want;
  for (int i = 0; i < 500; ++i) {
    p.publish("t", std::to_string(i), static_cast<uint8_t>(1 + i % 2));
    want += (i ? " " : "") + std::to_string(i);
    n.advance(10);
    if (random_.one_in(10)) n.net().break_connections(n.address(0), n.address(1));
  }
  n.advance(3000);  // a node that breaks off the greeting is dialled again after a second
  EXPECT_EQ(s.payloads(), want);
}

TEST_F(ClusterSim, ANodeThatStoodStillGetsWhatItMissed) {
  nodes& n = start();
  client& s = n.connect(0, "s");
  client& p = n.connect(1, "p");
  n.subscribe(s, "t");
  n.pause(0);
  p.publish("t", "1", 1);
  n.advance(5000);
  EXPECT_EQ(p.take(), "puback 1") << "nobody waits for a node that is given up";
  p.publish("t", "2", 1), p.publish("t", "lost", 0);
  n.advance(100);
  EXPECT_EQ(p.take(), "puback 2");
  n.advance(5000);
  n.go_on(0);
  n.advance(8000);
  EXPECT_EQ(s.payloads(), "1 2");
  p.publish("t", "3", 1);
  n.run();
  EXPECT_EQ(s.payloads(), "3");
}

// The others have forgotten the node, but it has not forgotten them.
TEST_F(ClusterSim, ANodeThatStoodStillForMinutesIsAMemberAgain) {
  nodes& n = start();
  client& a = n.connect(0, "a");
  client& b = n.connect(1, "b");
  n.subscribe(a, "a"), n.subscribe(b, "b");
  for (int i = 0; i < 10; ++i) b.publish("a", "early", 1), a.publish("b", "early", 1);
  n.run();
  a.take(), b.take();
  n.pause(0);
  n.advance(100'000);
  n.go_on(0);
  n.advance(10'000);
  a.publish("b", "from a", 1), b.publish("a", "from b", 1);
  n.run();
  EXPECT_EQ(a.payloads(), "from b");
  EXPECT_EQ(b.payloads(), "from a");
}

TEST_F(ClusterSim, WhatClientsOfANodeThatStoodStillForMinutesPublishArrives) {
  nodes& n = start();
  client& p = n.connect(0, "p");
  client& s = n.connect(1, "s");
  n.subscribe(s, "t", 1);
  std::string want;
  for (int i = 0; i < 20; ++i) {
    if (i == 10) n.pause(0);  // nothing of what comes from now on is sent before it goes on
    p.publish("t", std::to_string(i), 1);
    want += (i ? " " : "") + std::to_string(i);
  }
  n.advance(100'000);
  n.go_on(0);
  n.advance(10'000);
  EXPECT_TRUE(p.take().ends_with("puback 20"));
  EXPECT_EQ(s.payloads(), want);
}

// Until the nodes know again what their clients want, they send each other everything.
TEST_F(ClusterSim, NodesThatHaveForgottenEachOtherLoseNothingFromTheFirstWordOn) {
  nodes& n = start();
  client& p = n.connect(0, "p");
  client& s = n.connect(1, "s");
  n.subscribe(s, "t", 1);
  n.pause(0);
  n.advance(80'000);
  n.go_on(0);
  for (int i = 0; i < 300; ++i) {
    p.publish(i % 2 ? "t" : "any/p2p/s", "", 1);
    n.advance(10);
  }
  n.advance(5000);
  EXPECT_TRUE(p.take().ends_with("puback 300"));
  EXPECT_EQ(s.take_packets().size(), 300u);
}

TEST_F(ClusterSim, TheWillOfAClientThatCameWhileTheOtherNodeWasSilentIsKept) {
  nodes& n = start({1, 1});
  client& s = n.connect(1, "s");
  n.subscribe(s, "will");
  n.pause(1);
  n.advance(5000);
  mqtt::will_message will;
  will.topic = "will", will.payload = "gone", will.qos = 1;
  n.connect(0, "c", {.will = will});
  n.go_on(1);
  n.advance(5000);
  n.kill(0);
  n.advance(10'000);
  EXPECT_EQ(s.payloads(), "gone");
}

TEST_F(ClusterSim, PublishersGoOnAtOnceWhenANodeIsKilled) {
  nodes& n = start();
  client& gone = n.connect(0, "gone");
  client& s = n.connect(2, "s");
  client& p = n.connect(1, "p");
  n.subscribe(gone, "t"), n.subscribe(s, "t");
  n.kill(0);
  p.publish("t", "1", 1);
  n.advance(300);
  EXPECT_EQ(p.take(), "puback 1");
  EXPECT_EQ(s.payloads(), "1");
  n.start(0);
  n.advance(3000);
  EXPECT_TRUE(n.all_ready());
  client& again = n.connect(0, "again");
  n.subscribe(again, "t");
  p.publish("t", "2", 1);
  n.run();
  EXPECT_EQ(again.payloads(), "2");
  EXPECT_EQ(s.payloads(), "2");
}

TEST_F(ClusterSim, PublishersDoNotWaitLongForANodeThatOnlyOthersHear) {
  nodes& n = start();
  client& s = n.connect(0, "s");
  client& p = n.connect(1, "p");
  n.subscribe(s, "t");
  n.cut(0, 1);
  p.publish("t", "1", 1);
  n.advance(5000);
  EXPECT_EQ(p.take(), "puback 1");
  n.heal(0, 1);
  n.advance(5000);
  EXPECT_EQ(s.payloads(), "1");
}

TEST_F(ClusterSim, MessagesWithoutAcknowledgementDoNotWaitForASilentNode) {
  nodes& n = start({1, 1});
  client& p = n.connect(0, "p");
  for (const std::string filter : {"t", "$share/g/t"}) {
    client& s = n.connect(1, "s");
    n.subscribe(s, filter);
    n.pause(1);
    n.advance(4000);
    p.publish("t", "1", 0);
    n.run();
    n.go_on(1);
    n.advance(1000);
    EXPECT_EQ(s.take(), "") << filter;
    s.disconnect();
    n.run();
  }
}

TEST_F(ClusterSim, AMessageForAnotherNodeIsNotDropped) {
  nodes& n = start({1, 1});
  const auto meters = std::make_shared<metrics::topic_meters>(std::vector<std::string>{"t"});
  n[0].change_settings([&](settings& s) { s.topics.meters = meters; });
  client& s = n.connect(1, "s");
  client& p = n.connect(0, "p");
  for (int i = 0; i < 2; ++i) {
    p.publish("t", "1", 1);
    n.run();
    n.subscribe(s, "t");
  }
  EXPECT_EQ(meters->read().front().dropped, 1u);
}

}  // namespace
}  // namespace dunlin::sim
