// QoS 2 exchanges and wills across a crash of a single node.
#include "broker/session/ownership/registry.hpp"
#include "tests/sim/stored_fixture.hpp"

namespace dunlin::sim {
namespace {

class ExchangesSim : public StoredSim {
 protected:
  using packet = mqtt::packet_type;

  // A persistent client that acknowledges nothing by itself. Its CONNACK is not yet taken.
  client& manual(const std::string& id) {
    client& c = world_->make_client(id);
    c.auto_ack = false;
    world_->connect(c, persistent());
    return c;
  }
  client& subscriber(const std::string& filter = "t") {
    client& s = ready("s", persistent());
    subscribe(s, filter, 2);
    s.auto_ack = false;
    return s;
  }
  void send(client& c, std::string_view payload, bool retain = false) {
    mqtt::publish p;
    p.topic = "t";
    p.payload = payload;
    p.qos = 2;
    p.retain = retain;
    p.packet_id = 7;
    c.send_publish(p);
    world_->run();
  }
  std::string after(client& c, packet type, uint16_t id) {
    c.ack(type, id);
    world_->run();
    return c.take();
  }
  void sync() {
    store().release();
    store().hold();
    world_->run();
  }
};

TEST_F(ExchangesSim, EachPacketWaitsForItsWriteAndNoRecordRemains) {
  begin();
  client& s = subscriber();
  client& p = manual("p");
  p.take();
  store().hold();
  send(p, "x");
  s.ping();
  world_->run();
  EXPECT_EQ(p.take() + s.take(), "");
  sync();
  EXPECT_EQ(p.take(), "pubrec 7");
  EXPECT_EQ(s.take(), "t=x q2; pingresp");
  EXPECT_EQ(after(p, packet::pubrel, 7), "");
  EXPECT_EQ(after(s, packet::pubrec, 1), "");
  sync();
  EXPECT_EQ(p.take(), "pubcomp 7");
  EXPECT_EQ(s.take(), "pubrel 1");
  EXPECT_TRUE(disk_has("exchange/"));
  after(s, packet::pubcomp, 1);
  sync();
  EXPECT_FALSE(disk_has("exchange/"));
}

TEST_F(ExchangesSim, ANewConnectionDoesNotGetAroundTheWait) {
  begin();
  client& s = subscriber();
  store().hold();
  send(manual("p"), "x");
  client& back = manual("s");
  EXPECT_EQ(s.take(), "disconnect 8E; closed");
  EXPECT_EQ(back.take(), "connack 00 present");
  sync();
  EXPECT_EQ(back.take(), "t=x q2 dup");
}

TEST_F(ExchangesSim, AFailingDiskDelaysThePubrelUntilItWorks) {
  begin();
  client& s = subscriber();
  send(manual("p"), "x");
  s.take();
  store().fill_disk();
  EXPECT_EQ(after(s, packet::pubrec, 1), "");
  world_->advance(1000);
  EXPECT_EQ(s.take(), "");
  store().fill_disk(false);
  world_->advance(1000);
  EXPECT_EQ(s.take(), "pubrel 1");
}

TEST_F(ExchangesSim, AMessageWithoutAStoredReceiverNeedsNoDisk) {
  begin();
  subscribe(ready("clean"), "t", 2);
  client& p = manual("p");
  store().hold();
  send(p, "x");
  EXPECT_EQ(after(p, packet::pubrel, 7), "connack 00; pubrec 7; pubcomp 7");
}

TEST_F(ExchangesSim, MessagesInFlightKeepTheirOrderAndIdentifiers) {
  begin();
  client& s = subscriber();
  client& p = ready("p");
  p.publish("t", "a", 1);
  p.publish("t", "b", 2);
  p.publish("t", "c", 2);
  world_->run();
  p.publish("t", "d", 1);
  after(s, packet::pubrec, 2);
  s.lose();
  world_->run();
  p.publish("t", "e", 2);
  world_->run();
  crash();
  crash();
  client& back = manual("s");
  EXPECT_EQ(back.take(),
            "connack 00 present; t=a q1 dup; pubrel 2; t=c q2 dup; t=d q1 dup; t=e q2");
  EXPECT_EQ(after(back, packet::pubrec, 3), "pubrel 3");
}

TEST_F(ExchangesSim, ARecoveredIdentifierSuppressesOnlyTheSameMessage) {
  begin();
  subscriber().disconnect();
  for (const char* payload : {"x", "x", "y", "y"}) {
    send(manual("p"), payload);
    crash();
  }
  EXPECT_EQ(after(manual("p"), packet::pubrel, 7), "connack 00 present; pubcomp 7");
  crash();
  send(manual("p"), "y");
  EXPECT_EQ(manual("s").payloads(), "x y y");
}

TEST_F(ExchangesSim, ARetainedMessageIsWrittenWithItsIdentifier) {
  begin();
  subscriber().disconnect();
  client& p = manual("p");
  store().hold();
  send(p, "x", true);
  store().write_first();
  crash();
  send(manual("p"), "x", true);
  EXPECT_EQ(manual("s").payloads(), "x");
  client& late = ready("late");
  late.subscribe("t");
  world_->run();
  EXPECT_EQ(late.payloads(), "x");
}

TEST_F(ExchangesSim, ARuleThatTheCrashInterruptedGetsTheRetransmission) {
  begin().bind_rule_to("t").how = fake_rule::mode::hold;
  subscriber().disconnect();
  send(manual("p"), "x");
  const fake_rule& rule = crash().bind_rule_to("t");
  client& p = manual("p");
  send(p, "x");
  EXPECT_EQ(p.take(), "connack 00 present; pubrec 7");
  EXPECT_EQ(rule.records, std::vector<std::string>{"t=x"});
  EXPECT_EQ(manual("s").payloads(), "x");
}

TEST_F(ExchangesSim, ARejectedMessageLeavesNoIdentifier) {
  begin().bind_rule_to("t").how = fake_rule::mode::fail;
  subscriber().disconnect();
  client& p = manual("p");
  send(p, "x");
  EXPECT_EQ(p.take(), "connack 00; pubrec 7 97");
  EXPECT_FALSE(disk_has("exchange/"));
}

TEST_F(ExchangesSim, Qos1BehindQos2NeitherWaitsNorLeavesARecord) {
  begin();
  client& s = subscriber();
  client& p = ready("p");
  send(p, "x");
  store().hold();
  p.publish("t", "y", 1);
  world_->run();
  EXPECT_EQ(s.take(), "t=x q2; t=y q1");
  store().release();
  after(s, packet::pubrec, 1);
  after(s, packet::pubcomp, 1);
  EXPECT_FALSE(disk_has("exchange/"));
}

TEST_F(ExchangesSim, ACleanStartLeavesNoRecord) {
  begin();
  subscriber();
  send(manual("p"), "x");
  ready("s");
  ready("p");
  EXPECT_FALSE(disk_has("exchange/"));
}

TEST_F(ExchangesSim, LostExchangesCauseOneSessionPresent0EvenAfterAnotherCrash) {
  begin();
  subscriber();
  send(manual("p"), "x");
  for (const store::start_options o : {store::start_options{.keeps_exchanges = false},
                                       {.keeps_exchanges = true, .was_repaired = true},
                                       {.keeps_exchanges = true, .was_restored = true}}) {
    next_start_ = o;
    crash();
    next_start_ = {.keeps_exchanges = true};
    crash();
    ready("writes", persistent());
    crash();
    EXPECT_EQ(manual("s").take(), "connack 00; t=x q2");
    crash();
    EXPECT_EQ(manual("s").take(), "connack 00 present; t=x q2 dup");
  }
}

// The disk takes one more request in each round, first before the crash and then after it.
TEST_F(ExchangesSim, AWillSurvivesACrashAfterAnyWrite) {
  begin();
  subscriber("will/#").disconnect();
  for (int writes = 0; writes < 6; ++writes) {
    const std::string id = "d" + std::to_string(writes), topic = "will/" + id;
    ready(id, {.will = mqtt::will_message{topic, id, 1}}).lose();
    for (int crashes = 0; crashes < 2; ++crashes) {
      store().hold();
      world_->advance(10'000);
      for (int n = 0; n < writes; ++n) {
        store().write_first();
        world_->run();
      }
      crash();
    }
    world_->advance(10'000);
    client& s = world_->make_client("s");
    world_->connect(s, persistent());
    EXPECT_TRUE(s.payloads().starts_with(id)) << writes;
    s.disconnect();
    EXPECT_FALSE(disk_has(topic));
  }
}

TEST_F(ExchangesSim, TheEndOfAWillDoesNotDeleteThatOfANewerConnection) {
  begin();
  subscriber().disconnect();
  ready("d", {.will = mqtt::will_message{"t", "old", 1}});
  store().hold();
  ready("d", {.will = mqtt::will_message{"t", "new", 1}});
  sync();
  sync();
  crash().run();
  world_->advance(10'000);
  EXPECT_EQ(manual("s").payloads(), "old new");
}

TEST_F(ExchangesSim, ASessionThatEndsLateDoesNotDeleteTheWillOfItsSuccessor) {
  const node_context& node = begin({}, 2).dir();
  subscriber().disconnect();
  const size_t fast = node.registry_for("d") == node.registries[0] ? 0 : 1;
  ready("d", {.will = mqtt::will_message{"t", "old", 1}}, v5, 1 - fast);
  caf::anon_send(node.registry_for("d"),
                 registry_task{[](registry& r) { r.end(*r.find("d"), end_reason::deleted); }});
  world_->turn(fast);
  world_->begin_connect(world_->make_client("d"), {.will = mqtt::will_message{"t", "new", 1}},
                        fast);
  for (int n = 0; n < 20; ++n) world_->turn(fast);
  ASSERT_TRUE(disk_has("new"));
  ASSERT_FALSE(disk_has("old"));
  world_->run();
  crash().run();
  world_->advance(10'000);
  EXPECT_EQ(manual("s").payloads(), "old new");
}

TEST_F(ExchangesSim, ARejectionWithoutAPubrecKeepsARecoveredIdentifier) {
  begin();
  subscriber().disconnect();
  const auto publish = [this] {
    client& p = ready("p", persistent(), v311);
    p.auto_ack = false;
    send(p, "x");
    return p.take();
  };
  publish();
  fake_rule& rule = crash().bind_rule_to("t");
  rule.how = fake_rule::mode::fail;
  EXPECT_EQ(publish(), "closed");
  rule.how = fake_rule::mode::answer;
  EXPECT_EQ(publish(), "pubrec 7");
  EXPECT_EQ(manual("s").payloads(), "x");
}

}  // namespace
}  // namespace dunlin::sim
