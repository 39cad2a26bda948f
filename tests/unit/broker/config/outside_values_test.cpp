// Values that other tools write into the configuration, or that other servers read.
#include <gtest/gtest.h>

#include "broker/config/config.hpp"

namespace dunlin {
namespace {

TEST(OutsideValues, OnAndOffMayArriveAsTheBooleansThatHelmMakesOfThem) {
  const auto c = parse_config(
      "listeners: [{name: a, address: '127.0.0.1:1', proxy_protocol: true}, "
      "{name: b, address: '127.0.0.1:2', proxy_protocol: false}]\n"
      "log: {level: false}",
      {.file = "f.yaml"});
  ASSERT_TRUE(c.ok()) << std::string(c.status().message());
  EXPECT_EQ(c->values.listeners(0).proxy_protocol(), proto::Listener::ON);
  EXPECT_EQ(c->values.listeners(1).proxy_protocol(), proto::Listener::OFF);
  EXPECT_EQ(c->values.log().level(), proto::Log::OFF);
  EXPECT_FALSE(parse_config("log: {level: true}", {.file = "f.yaml"}).ok());
}

TEST(OutsideValues, TheRocketmqNamespaceFitsIntoAHeader) {
  EXPECT_TRUE(parse_config("rocketmq: {namespace: rmq-cn-1}", {.file = "f.yaml"}).ok());
  EXPECT_FALSE(parse_config("rocketmq: {namespace: caf\xC3\xA9}", {.file = "f.yaml"}).ok());
}

}  // namespace
}  // namespace dunlin
