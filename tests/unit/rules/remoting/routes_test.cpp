#include "rules/remoting/routes.hpp"

#include <gtest/gtest.h>

#include <map>

#include "rules/remoting/name_server.hpp"

namespace dunlin::rules::remoting {
namespace {

// As RocketMQ before 4.9.4 writes it: broker b has only a replica, and c is closed for writing.
constexpr std::string_view old_route = R"({"brokerDatas":[
  {"brokerAddrs":{0:"10.0.0.1:10911",1:"10.0.0.2:10911"},"brokerName":"a{0:\""},
  {"brokerAddrs":{1:"10.0.0.3:10911"},"brokerName":"b"},
  {"brokerAddrs":{0:"10.0.0.4:10911"},"brokerName":"c"}],"queueDatas":[
  {"brokerName":"c","perm":4,"readQueueNums":8,"writeQueueNums":8},
  {"brokerName":"b","perm":6,"readQueueNums":8,"writeQueueNums":8},
  {"brokerName":"a{0:\"","perm":6,"readQueueNums":4,"writeQueueNums":2}]})";

std::optional<topic_route> route_with(int queues) {
  return parse_route(R"({"brokerDatas":[{"brokerAddrs":{"0":"a:1"},"brokerName":"a"}],)"
                     R"("queueDatas":[{"brokerName":"a","perm":6,"writeQueueNums":)" +
                     std::to_string(queues) + "}]}");
}

TEST(Routes, HaveTheOpenQueuesOfMasters) {
  const topic_route route = parse_route(old_route).value();
  ASSERT_EQ(route.brokers.size(), 2u);
  EXPECT_EQ(route.brokers[0].name + route.brokers[0].address, "a{0:\"10.0.0.1:10911");
  EXPECT_EQ(route.brokers[0].read_queues, 4);
  EXPECT_EQ(route.brokers[1].read_queues, 8);
  EXPECT_EQ(route.writable.size(), 2u);
}

TEST(Routes, AreBounded) {
  EXPECT_TRUE(route_with(broker_queues_max));
  EXPECT_FALSE(route_with(broker_queues_max + 1));
  EXPECT_FALSE(parse_route(old_route.substr(0, 100)));
}

TEST(Routes, DevicesSpreadEvenlyAndMoveOnlyToANewQueue) {
  const topic_route four = route_with(4).value(), five = route_with(5).value();
  std::map<size_t, int> devices;
  for (int n = 0; n < 5000; ++n) {
    const std::string key = "GID_meters@@@" + std::to_string(n);
    const size_t queue = queue_of_key(five, key);
    ASSERT_TRUE(queue == 4 || queue == queue_of_key(four, key));
    ++devices[queue];
  }
  for (size_t queue = 0; queue < 5; ++queue) EXPECT_NEAR(devices[queue], 1000, 100);
}

TEST(Members, OfTheSameTopicReadEachQueueOnce) {
  const std::string own = member_prefix("a");
  const auto members = parse_members(R"({"consumerIdList":[")" + own + R"(n2","java@1",")" +
                                         member_prefix("b") + R"(n1",")" + own + R"(n1"]})",
                                     own)
                           .value();
  ASSERT_EQ(members, (std::vector{own + "n1", own + "n2"}));
  int first = 0;
  for (int queue = 0; queue < 8; ++queue) {
    const bool reads = reads_queue(members, members[0], "broker-a", queue);
    EXPECT_NE(reads, reads_queue(members, members[1], "broker-a", queue));
    first += reads;
  }
  EXPECT_EQ(first, 4);
  EXPECT_FALSE(reads_queue({}, own + "n1", "broker-a", 0));
}

TEST(NameServer, AHostedEndpointGivesTheNamespace) {
  proto::Rocketmq options;
  options.add_name_servers("http://MQ_INST_17_BX.cn-hangzhou.mq.invalid:80");
  EXPECT_EQ(parse_name_server(options.name_servers(0)).value().address,
            "MQ_INST_17_BX.cn-hangzhou.mq.invalid:80");
  EXPECT_EQ(in_namespace(namespace_of(options), "t"), "MQ_INST_17_BX%t");
  EXPECT_EQ(in_namespace(namespace_of(options), "MQ_INST_17_BX%t"), "MQ_INST_17_BX%t");
  options.set_namespace_("own");
  EXPECT_EQ(namespace_of(options), "own");
}

TEST(NameServer, IsOneHostAndPort) {
  for (const char* good : {"mq1:9876", "[::1]:9876", "http://mq.invalid:80"})
    EXPECT_EQ(parse_name_server(good).value().instance, "");
  for (const char* bad :
       {"mq1", ":1", "mq:", "mq:0", "mq:65536", "a:1;b:1", "https://a:1", "a:1/x"})
    EXPECT_FALSE(parse_name_server(bad)) << bad;
}

}  // namespace
}  // namespace dunlin::rules::remoting
