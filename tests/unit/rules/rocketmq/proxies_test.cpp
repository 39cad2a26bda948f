#include "rules/rocketmq/proxies.hpp"

#include <gtest/gtest.h>

namespace dunlin::rules {
namespace {

namespace wire = apache::rocketmq::v2;
using list = std::vector<std::string>;

struct in_route {
  std::string host;
  wire::Permission permission = wire::READ_WRITE;
  int broker_id = 0;
};

wire::QueryRouteResponse route(const std::vector<in_route>& queues) {
  wire::QueryRouteResponse r;
  for (const auto& q : queues) {
    auto* to = r.add_message_queues();
    to->set_permission(q.permission);
    to->mutable_broker()->set_id(q.broker_id);
    if (q.host.empty()) continue;
    auto* address = to->mutable_broker()->mutable_endpoints()->add_addresses();
    address->set_host(q.host);
    address->set_port(8081);
  }
  return r;
}

TEST(RocketmqRoute, EachBrokerWithItsOwnProxyIsAskedTheConfiguredOneFirst) {
  const auto r = route({{"10.0.0.1"}, {"10.0.0.1"}, {"10.0.0.2"}, {"fd00::3"}});
  EXPECT_EQ(proxies_of(r, "10.0.0.2:8081"),
            (list{"10.0.0.2:8081", "10.0.0.1:8081", "[fd00::3]:8081"}));
  EXPECT_EQ(proxies_of(r, "rocketmq:8081"),
            (list{"rocketmq:8081", "10.0.0.1:8081", "10.0.0.2:8081", "[fd00::3]:8081"}));
}

TEST(RocketmqRoute, OneProxyIsTheConfiguredOneWhateverItsNameInTheRoute) {
  EXPECT_EQ(proxies_of(route({{"172.17.0.2"}, {"172.17.0.2"}}), "localhost:18081"),
            list{"localhost:18081"});
  EXPECT_EQ(proxies_of(route({{""}, {""}}), "proxy:8081"), list{"proxy:8081"});
  EXPECT_EQ(proxies_of(route({}), "proxy:8081"), list{"proxy:8081"});
}

TEST(RocketmqRoute, OnlyMastersWithReadableQueuesCount) {
  EXPECT_EQ(proxies_of(route({{"a"}, {"b", wire::WRITE}, {"c", wire::READ, 1}}), "a:8081"),
            list{"a:8081"});
  EXPECT_EQ(proxies_of(route({{"a"}, {"b", wire::READ}}), "a:8081"), (list{"a:8081", "b:8081"}));
}

TEST(RocketmqRoute, OnlyWritableQueuesOfMastersGetMessages) {
  EXPECT_EQ(writable_queues_of(
                route({{"a"}, {"b", wire::WRITE}, {"c", wire::READ}, {"d", wire::READ_WRITE, 1}})),
            2u);
}

}  // namespace
}  // namespace dunlin::rules
