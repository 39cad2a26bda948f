#include "broker/product/amqp/messages.hpp"

#include <gtest/gtest.h>

namespace dunlin::amqp {
namespace {

TEST(AmqpMessages, TheFourHeadersAreAlwaysThere) {
  rules::queue_message bare;
  bare.born_ms = 17;
  const auto p = to_properties(bare);
  EXPECT_EQ(
      p.headers,
      (table{
          {"mqttParentTopic", ""}, {"mqttSecondTopic", ""}, {"clientId", ""}, {"bornTime", "17"}}));
  rules::queue_message m;
  m.properties = {{"topic", "home/lamp/on"},    {"mqttSecondTopic", "/lamp/on"},
                  {"clientId", "GID@@@1"},      {"mqtt5MsgExpireInterval", "60"},
                  {"mqtt5ContentType", "text"}, {"mqtt5UserProperty", "[]"}};
  const auto q = to_properties(m);
  EXPECT_EQ(q.headers, (table{{"mqttParentTopic", "home"},
                              {"mqttSecondTopic", "/lamp/on"},
                              {"clientId", "GID@@@1"},
                              {"bornTime", "0"},
                              {"mqtt5UserProperty", "[]"}}));
  EXPECT_EQ(q.expiration, "60");
  EXPECT_EQ(q.content_type, "text");
}

TEST(AmqpMessages, APublishedOneGoesToItsTopicWithWhatMqtt5Has) {
  const auto m =
      to_inbound({1,
                  2,
                  "home/p2p/c",
                  {"text", "60", "ID", {{"mqtt5UserProperty", R"([{"key":"k","value":"v"}])"}}},
                  "body"});
  EXPECT_EQ(m.topic, "home/p2p/c");
  EXPECT_EQ(m.payload, "body");
  EXPECT_EQ(m.qos, 1);
  EXPECT_EQ(m.expiry_s, 60u);
  EXPECT_EQ(m.content_type, "text");
  EXPECT_EQ(m.user_properties, (decltype(m.user_properties){{"k", "v"}}));
  EXPECT_FALSE(
      to_inbound({1, 2, "t", {"", "soon", "", {{"mqtt5UserProperty", "no JSON"}}}, ""}).expiry_s);
}

}  // namespace
}  // namespace dunlin::amqp
