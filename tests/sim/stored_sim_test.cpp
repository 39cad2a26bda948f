// Sessions that outlive their node.
#include "tests/sim/stored_fixture.hpp"

namespace dunlin::sim {
namespace {

TEST_F(StoredSim, SubscriptionsAndQueuesSurviveACrash) {
  begin();
  client& s = ready("s", persistent());
  subscribe(s, "t/#");
  s.disconnect();
  client& p = ready("p");
  for (const char* text : {"1", "2", "3"}) p.publish("t/a", text, 1);
  world_->run();
  crash();
  client& back = world_->make_client("s");
  world_->connect(back, persistent());
  EXPECT_EQ(back.take(), "connack 00 present; t/a=1 q1 dup; t/a=2 q1 dup; t/a=3 q1 dup");
  ready("p").publish("t/b", "4", 1);
  world_->run();
  EXPECT_EQ(back.payloads(), "4");
  crash();
  client& again = world_->make_client("s");
  world_->connect(again, persistent());
  EXPECT_EQ(again.take(), "connack 00 present");
}

TEST_F(StoredSim, APublisherWaitsForTheDiskAndTheSubscriberDoesNot) {
  begin();
  client& s = ready("s", persistent());
  subscribe(s, "t");
  client& p = ready("p");
  s.auto_ack = false;
  store().hold();
  p.publish("t", "x", 1);
  world_->run();
  EXPECT_EQ(s.payloads(), "x");
  EXPECT_EQ(p.take(), "");
  store().release();
  world_->run();
  EXPECT_EQ(p.take(), "puback 1");
  EXPECT_TRUE(disk_has("tx"));
}

TEST_F(StoredSim, WhatIsAcknowledgedBeforeItsWriteIsNeverWritten) {
  begin();
  client& s = ready("s", persistent());
  subscribe(s, "t");
  client& p = ready("p");
  store().hold();
  p.publish("t", "x", 1);
  world_->run();
  EXPECT_EQ(s.payloads(), "x");
  store().release();
  world_->run();
  EXPECT_EQ(p.take(), "puback 1");
  EXPECT_FALSE(disk_has("tx"));
}

TEST_F(StoredSim, TrafficWithoutStoredSessionsWritesNothing) {
  begin();
  client& s = ready("s");
  subscribe(s, "t");
  client& p = ready("p");
  store().hold();
  p.publish("t", "x", 1);
  world_->run();
  EXPECT_EQ(s.payloads(), "x");
  EXPECT_EQ(p.take(), "puback 1");
}

TEST_F(StoredSim, SubackAndUnsubackWaitForTheDisk) {
  begin();
  client& s = ready("s", persistent());
  store().hold();
  s.subscribe("t", 1);
  world_->run();
  EXPECT_EQ(s.take(), "");
  store().release();
  world_->run();
  EXPECT_EQ(s.take(), "suback 01");
  store().hold();
  s.unsubscribe("t");
  world_->run();
  EXPECT_EQ(s.take(), "");
  store().release();
  world_->run();
  EXPECT_EQ(s.take(), "unsuback 00");
  crash();
  client& back = ready("s", persistent());
  ready("p").publish("t", "x", 1);
  world_->run();
  EXPECT_EQ(back.payloads(), "");
}

TEST_F(StoredSim, ACleanStartIsAnsweredWhenTheFormerSessionIsGoneForGood) {
  begin();
  subscribe(ready("s", persistent()), "t");
  store().hold();
  client& s = world_->make_client("s");
  world_->connect(s, {.clean = true, .expiry_s = 100});
  EXPECT_EQ(s.take(), "");
  store().release();
  world_->run();
  EXPECT_EQ(s.take(), "connack 00");
  crash();
  client& back = world_->make_client("s");
  world_->connect(back, persistent());
  EXPECT_EQ(back.take(), "connack 00 present");
  ready("p").publish("t", "x", 1);
  world_->run();
  EXPECT_EQ(back.payloads(), "");
}

TEST_F(StoredSim, ASessionEndsWhileItsNodeIsDown) {
  begin();
  subscribe(ready("s", persistent(60)), "t");
  world_->advance(1000);
  crash(61'000);
  world_->advance(1000);
  client& back = world_->make_client("s");
  world_->connect(back, persistent());
  EXPECT_EQ(back.take(), "connack 00 present");  // it was connected when the node died
  back.disconnect();
  world_->run();
  crash(3'601'000);
  world_->advance(1000);
  client& again = world_->make_client("s");
  world_->connect(again, persistent());
  EXPECT_EQ(again.take(), "connack 00");
}

TEST_F(StoredSim, MessagesExpireWhileTheirNodeIsDown) {
  begin();
  client& s = ready("s", persistent());
  subscribe(s, "t");
  s.disconnect();
  client& p = ready("p");
  mqtt::publish_properties expiry;
  for (const uint32_t seconds : {10, 100}) {
    expiry.message_expiry_interval = seconds;
    p.publish("t", std::to_string(seconds), 1, false, expiry);
  }
  world_->run();
  crash(50'000);
  client& back = world_->make_client("s");
  world_->connect(back, persistent());
  EXPECT_EQ(back.payloads(), "100");
}

TEST_F(StoredSim, AMessageForMoreSessionsThanOneChunkIsInOneGroup) {
  proto::Limits limits;
  limits.set_receivers_at_once_max(2);
  begin(limits, 2);
  for (int i = 0; i < 9; ++i) {
    client& c = ready("s" + std::to_string(i), persistent(), v5, static_cast<size_t>(i) % 2);
    subscribe(c, "t");
    c.disconnect();
  }
  client& p = ready("p");
  for (const char* text : {"1", "2", "3"}) p.publish("t", text, 1);
  world_->run();
  EXPECT_EQ(p.take(), "puback 1; puback 2; puback 3");
  crash();
  for (int i = 0; i < 9; ++i) {
    client& c = world_->make_client("s" + std::to_string(i));
    world_->connect(c, persistent());
    EXPECT_EQ(c.payloads(), "1 2 3");
  }
}

TEST_F(StoredSim, AMessageForOneClientIsStoredToo) {
  begin();
  ready("s", persistent()).disconnect();
  client& p = ready("p");
  p.publish("a/p2p/s", "x", 1);
  world_->run();
  EXPECT_EQ(p.take(), "puback 1");
  crash();
  client& back = world_->make_client("s");
  world_->connect(back, persistent());
  EXPECT_EQ(back.payloads(), "x");
}

TEST_F(StoredSim, AMessageThatGoesToAnotherMemberIsStoredForThatOne) {
  begin();
  client& a = ready("a", persistent());
  subscribe(a, "$share/g/t");
  a.disconnect();
  client& p = ready("p");
  p.publish("t", "x", 1);
  world_->run();
  client& b = ready("b", persistent());
  b.auto_ack = false;
  subscribe(b, "$share/g/t");
  world_->run();
  crash();
  client& a2 = world_->make_client("a");
  world_->connect(a2, persistent());
  client& b2 = world_->make_client("b");
  world_->connect(b2, persistent());
  EXPECT_EQ(a2.payloads() + b2.payloads(), "x");
}

TEST_F(StoredSim, ADiskThatFailsRefusesMessagesForStoredSessionsAlone) {
  begin();
  client& s = ready("s", persistent());
  subscribe(s, "t");
  subscribe(ready("clean"), "u");
  client& p = ready("p");
  store().fill_disk();
  p.publish("t", "x", 1);
  p.publish("u", "y", 1);
  world_->run();
  EXPECT_EQ(p.take(), "puback 1 97; puback 2");
  EXPECT_EQ(s.payloads(), "x");
}

TEST_F(StoredSim, WithoutStoredExchangesTheClientBeginsAnewAndKeepsItsQueue) {
  next_start_ = {};
  begin();
  client& s = ready("s", persistent());
  subscribe(s, "t", 2);
  s.disconnect();
  ready("p").publish("t", "x", 2);
  world_->run();
  crash();
  client& back = world_->make_client("s");
  world_->connect(back, persistent());
  EXPECT_EQ(back.take(), "connack 00; t=x q2; pubrel 8193");
}

TEST_F(StoredSim, PacketIdentifiersGoOnBehindThoseThatWereUsed) {
  begin();
  client& s = ready("s", persistent());
  subscribe(s, "t");
  s.auto_ack = false;
  client& p = ready("p");
  p.publish("t", "1", 1);
  world_->run();
  const uint16_t used = s.take_packets().at(0).id;
  crash();
  client& back = world_->make_client("s");
  back.auto_ack = false;
  world_->connect(back, persistent());
  EXPECT_GT(back.take_packets().at(1).id, used);
  back.ack(mqtt::packet_type::puback, used);  // late, for the former connection
  world_->run();
  crash();
  EXPECT_EQ(ready("p").take(), "");
  client& again = world_->make_client("s");
  world_->connect(again, persistent());
  EXPECT_EQ(again.payloads(), "1");
}

}  // namespace
}  // namespace dunlin::sim
