// Retained messages in a cluster: every node has all of them.
#include <algorithm>
#include <string>

#include "tests/sim/cluster_fixture.hpp"

namespace dunlin::sim {
namespace {

TEST_F(ClusterSim, WithoutOtherNodesAPublisherHearsThatNobodyGetsItsRetainedMessage) {
  nodes& n = start({1, 1});
  client& p = n.connect(0, "p");
  n.kill(1);
  n.advance(2000);
  p.publish("t", "1", 1, true);
  n.run();
  EXPECT_EQ(p.take(), "puback 1 10");
}

TEST_F(ClusterSim, ARetainedMessageIsKeptOnAllNodes) {
  nodes& n = start({1, 3, 2});
  client& p = n.connect(1, "p");
  p.publish("a/b", "old", 1, true), p.publish("a/b", "x", 1, true);
  n.run();
  for (size_t at = 0; at < n.size(); ++at) {
    client& s = n.connect(at, "s" + std::to_string(at));
    s.subscribe("a/#", 1);
    n.run();
    EXPECT_EQ(s.payloads(), "x");
    s.disconnect();
  }
  p.publish("a/b", "", 1, true);
  n.run();
  client& s = n.connect(0, "late");
  s.subscribe("a/#", 1);
  n.run();
  EXPECT_EQ(s.take(), "suback 01");
}

TEST_F(ClusterSim, TheLaterRetainedMessageStaysOnAllNodes) {
  nodes& n = start({1, 3, 2});
  std::vector<client*> publishers;
  for (size_t at = 0; at < n.size(); ++at)
    publishers.push_back(&n.connect(at, "p" + std::to_string(at)));
  for (int round = 0; round < 5; ++round) {
    for (client* p : publishers) p->publish("t", p->id() + "." + std::to_string(round), 1, true);
    n.run();
    std::string first;
    for (size_t at = 0; at < n.size(); ++at) {
      client& s = n.connect(at, "s");
      n.subscribe(s, "other");
      s.subscribe("t", 1);
      n.run();
      const std::string now = s.payloads();
      if (at == 0) first = now;
      EXPECT_EQ(now, first) << "at n" << at;
      s.disconnect();
      n.run();
    }
  }
}

TEST_F(ClusterSim, ANodeThatJoinsLaterHasTheRetainedMessages) {
  nodes& n = start({1, 2});
  client& p = n.connect(0, "p");
  n.kill(1);
  for (int i = 0; i < 100; ++i) p.publish("r/" + std::to_string(i), "x", 1, true);
  n.run();
  n.start(1);
  n.advance(3000);
  client& s = n.connect(1, "s");
  s.subscribe("r/#", 1);
  n.run();
  EXPECT_EQ(s.take_packets().size(), 101u);
}

TEST_F(ClusterSim, ARetainedMessageThatOneNodeRefusesIsKeptByNone) {
  proto::Limits limits;
  limits.set_retained_messages_max(9);
  nodes& n = start({1, 3}, limits);
  client& s = n.connect(0, "s");
  n.subscribe(s, "+/x");
  client& p = n.connect(1, "p");
  for (char topic = 'a'; topic < 'a' + 20; ++topic)
    p.publish(std::string(1, topic) + "/x", std::string(1, topic), 1, true);
  n.run();
  EXPECT_EQ(s.payloads().size(), 2 * 20u - 1);  // who subscribes gets it all the same
  const auto kept_at = [&](size_t node) {
    client& late = n.connect(node, "late");
    late.subscribe("+/x", 1);
    n.run();
    std::string kept = late.payloads();
    std::sort(kept.begin(), kept.end());
    late.disconnect();
    n.run();
    return kept;
  };
  const std::string kept = kept_at(1);
  EXPECT_FALSE(kept.empty());
  EXPECT_EQ(kept_at(0), kept);
  n.kill(1);
  n.start(1);
  n.advance(3000);
  EXPECT_TRUE(n.all_ready());
  EXPECT_EQ(kept_at(1), kept);
}

TEST_F(ClusterSim, WhatANodeSaysOfItselfStaysThere) {
  nodes& n = start({1, 1});
  n[1].publish_from_node("$SYS/broker/uptime", "5 seconds");
  n.advance(25'000);  // the nodes compare their retained messages every 10 s
  client& s = n.connect(0, "s");
  s.subscribe("$SYS/#", 1);
  n.run();
  EXPECT_EQ(s.take(), "suback 01");
}

}  // namespace
}  // namespace dunlin::sim
