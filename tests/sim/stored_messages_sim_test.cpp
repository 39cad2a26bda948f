// Retained and delayed messages and wills that outlive their node.
#include <string>

#include "tests/sim/stored_fixture.hpp"

namespace dunlin::sim {
namespace {

class StoredMessagesSim : public StoredSim {
 protected:
  // What a new subscriber finds.
  std::string retained(const std::string& filter) {
    client& s = ready("reader");
    s.subscribe(filter, 1);
    world_->run();
    const std::string found = s.payloads();
    s.disconnect();
    world_->run();
    return found;
  }
  static connect_options with_will(const char* payload, uint32_t delay_s = 0) {
    connect_options o = persistent();
    o.will = mqtt::will_message{};
    o.will->topic = "gone", o.will->payload = payload, o.will->qos = 1;
    o.will->delay_interval_s = delay_s;
    return o;
  }
};

TEST_F(StoredMessagesSim, RetainedMessagesSurviveACrash) {
  begin();
  client& p = ready("p");
  p.publish("a/1", "1", 1, true);
  p.publish("a/2", "old", 1, true);
  p.publish("a/2", "2", 0, true);
  p.publish("a/3", "3", 1, true);
  p.publish("a/3", "", 1, true);
  world_->run();
  crash();
  EXPECT_EQ(retained("a/#"), "1 2");
  EXPECT_FALSE(disk_has("a/3"));
}

TEST_F(StoredMessagesSim, APublisherWaitsUntilItsRetainedMessageIsOnTheDisk) {
  begin();
  client& p = ready("p");
  store().hold();
  p.publish("a", "x", 1, true);
  p.publish("b", "x", 1);
  world_->run();
  EXPECT_EQ(p.take(), "");
  store().release();
  world_->run();
  EXPECT_EQ(p.take(), "puback 1 10; puback 2 10");
  store().fill_disk();
  p.publish("a", "y", 1, true);
  world_->run();
  EXPECT_EQ(p.take(), "puback 3 97");
}

TEST_F(StoredMessagesSim, ARetainedMessageThatHasExpiredLeavesTheDisk) {
  begin();
  mqtt::publish_properties soon;
  soon.message_expiry_interval = 10;
  client& p = ready("p");
  p.publish("while/up", "x", 1, true, soon);
  p.publish("while/down", "x", 1, true, soon);
  world_->run();
  world_->advance(5000);
  crash(6000);
  EXPECT_EQ(retained("#"), "");
  EXPECT_FALSE(disk_has("while"));
  ready("q").publish("while/up", "x", 1, true, soon);
  world_->run();
  world_->advance(11'000);
  EXPECT_EQ(retained("#"), "");
  EXPECT_FALSE(disk_has("while"));
}

TEST_F(StoredMessagesSim, RetainedMessagesThatWereNotAcknowledgedComeAgain) {
  begin();
  ready("p").publish("config", "7", 1, true);
  world_->run();
  client& first = ready("s", persistent());
  first.auto_ack = false;
  first.subscribe("config", 1);
  world_->run();
  EXPECT_EQ(first.payloads(), "7");
  crash().run();  // its client does not come before the next crash
  for (const char* due : {"7", ""}) {
    crash();
    client& s = world_->make_client("s");
    world_->connect(s, persistent());
    EXPECT_EQ(s.payloads(), due);
  }
}

TEST_F(StoredMessagesSim, ACrashRightAfterItsTimeDoesNotDoubleADelayedMessage) {
  begin();
  client& first = ready("s", persistent());
  subscribe(first, "t");
  first.disconnect();
  ready("p").publish("$delayed/10/t", "once", 1);
  world_->run();
  world_->advance(10'300);
  ASSERT_EQ(store().waiting_entries(), 1u);
  crash().advance(2000);
  client& s = world_->make_client("s");
  world_->connect(s, persistent());
  EXPECT_EQ(s.payloads(), "once");
}

TEST_F(StoredMessagesSim, DelayedMessagesSurviveACrash) {
  begin();
  subscribe(ready("late", persistent()), "t");
  client& p = ready("p");
  store().hold();
  p.publish("$delayed/10/t", "soon", 1);
  world_->run();
  EXPECT_EQ(p.take(), "");
  store().release();
  world_->run();
  EXPECT_EQ(p.take(), "puback 1");
  p.publish("$delayed/20/a/p2p/late", "later", 1);
  world_->run();
  world_->advance(4000);
  crash(4000);
  client& s = world_->make_client("late");
  world_->connect(s, persistent());
  EXPECT_EQ(s.take(), "connack 00 present");
  world_->advance(2500);
  EXPECT_EQ(s.payloads(), "soon");
  world_->advance(10'000);
  EXPECT_EQ(s.payloads(), "later");
  world_->advance(2000);
  EXPECT_FALSE(disk_has("soon"));
  EXPECT_FALSE(disk_has("later"));
}

TEST_F(StoredMessagesSim, WillsOfClientsThatDoNotComeBackArePublished) {
  begin();
  client& s = ready("s", persistent());
  subscribe(s, "gone");
  ready("back", with_will("back"));
  ready("away", with_will("away"));
  ready("patient", with_will("patient", 20));
  ready("polite", with_will("polite")).disconnect();
  world_->run();
  EXPECT_EQ(s.payloads(), "");
  crash();
  ready("back", with_will("new"));
  client& s2 = ready("s", persistent());
  world_->advance(4000);
  EXPECT_EQ(s2.payloads(), "");
  crash();  // again, before they are due
  ready("back", persistent());
  client& s3 = ready("s", persistent());
  world_->advance(6000);
  EXPECT_EQ(s3.payloads(), "away");
  world_->advance(15'000);
  EXPECT_EQ(s3.payloads(), "patient");
  EXPECT_FALSE(disk_has("goneaway"));
}

}  // namespace
}  // namespace dunlin::sim
