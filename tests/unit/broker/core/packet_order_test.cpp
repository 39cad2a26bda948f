#include "broker/core/packet_order.hpp"

#include <gtest/gtest.h>

#include <string>

#include "broker/mqtt/encode.hpp"

namespace dunlin::core {
namespace {

using mqtt::packet_type;

std::string bytes_of(const mqtt::packet& p) {
  std::string out;
  mqtt::encode(p, mqtt::version::v311, out);
  return out;
}

size_t take_held(packet_order& o) {
  size_t count = 0;
  while (o.take_next(1 << 21)) ++count;
  o.shrink();
  return count;
}

mqtt::message_ptr qos0_message() { return mqtt::message::make({.topic = "t", .payload = "x"}); }

TEST(PacketOrder, APublishWaitsForAllEarlierChangesAndOnlyAcknowledgementsPassIt) {
  packet_order o;
  EXPECT_FALSE(o.must_wait(packet_type::publish));
  o.begin_change(true);
  EXPECT_FALSE(o.must_wait(packet_type::subscribe));
  EXPECT_FALSE(o.must_wait(packet_type::disconnect));
  EXPECT_TRUE(o.must_wait(packet_type::unsubscribe));
  EXPECT_TRUE(o.must_wait(packet_type::publish));
  o.begin_change(true);
  o.hold(bytes_of(mqtt::publish{.topic = "t"}));
  EXPECT_TRUE(o.must_wait(packet_type::subscribe));
  EXPECT_TRUE(o.must_wait(packet_type::disconnect));
  EXPECT_FALSE(o.must_wait(packet_type::puback));
  EXPECT_FALSE(o.must_wait(packet_type::pingreq));
  o.end_change();
  EXPECT_EQ(take_held(o), 0u);
  o.end_change();
  EXPECT_EQ(take_held(o), 1u);
  EXPECT_FALSE(o.holds());
}

TEST(PacketOrder, QoS0WaitsOnlyForOpenReadsWithItsTopic) {
  packet_order o;
  o.note_uncommitted("t", ~0u, ~0u);
  EXPECT_FALSE(o.qos0_must_wait("u", ~0u));
  EXPECT_FALSE(o.qos0_must_wait("t", 0));
  EXPECT_TRUE(o.qos0_must_wait("t", ~0u));
  const uint32_t number = o.hold_qos0(qos0_message());
  o.committed(number - 1);
  EXPECT_FALSE(o.take_qos0());
  o.committed(number);
  EXPECT_TRUE(o.take_qos0());
}

TEST(PacketOrder, QoS0PassesAtTheBoundUntilNothingIsHeld) {
  packet_order o;
  o.note_uncommitted("t", 0, 0);
  o.hold_qos0(qos0_message());
  const std::string payload(packet_order::held_bytes_max, 'x');
  o.hold(bytes_of(mqtt::publish{.topic = "t", .payload = payload}));
  EXPECT_TRUE(o.stops_reading());
  EXPECT_TRUE(o.take_qos0());
  EXPECT_FALSE(o.qos0_must_wait("t", 0));
  EXPECT_EQ(take_held(o), 1u);
  EXPECT_FALSE(o.stops_reading());
  EXPECT_TRUE(o.qos0_must_wait("t", 0));
}

}  // namespace
}  // namespace dunlin::core
