// How many long polls the queue asks of a rule.
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <future>

#include "proto/rocketmq.grpc.pb.h"
#include "rules/rocketmq/queue.hpp"

namespace dunlin::rules {
namespace {

namespace wire = apache::rocketmq::v2;

// Reports a route with three brokers, of which it is the first.
struct three_brokers final : wire::MessagingService::Service {
  grpc::Status QueryRoute(grpc::ServerContext* /*context*/,
                          const wire::QueryRouteRequest* /*request*/,
                          wire::QueryRouteResponse* out) override {
    for (const char* host : {"127.0.0.1", "127.0.0.2", "127.0.0.3"}) {
      auto* queue = out->add_message_queues();
      queue->set_permission(wire::READ_WRITE);
      auto* address = queue->mutable_broker()->mutable_endpoints()->add_addresses();
      address->set_host(host);
      address->set_port(port);
    }
    out->mutable_status()->set_code(20000);
    return grpc::Status::OK;
  }

  int port = 0;
};

TEST(RocketmqPolls, AreTwoForEachBroker) {
  three_brokers proxy;
  grpc::ServerBuilder builder;
  builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &proxy.port);
  builder.RegisterService(&proxy);
  const auto server = builder.BuildAndStart();
  proto::Rocketmq options;
  options.set_endpoint("127.0.0.1:" + std::to_string(proxy.port));

  const auto queue = make_rocketmq_queue(options);
  std::promise<size_t> calls;
  queue->receive({.topic = "topic", .group = "group", .calls = 4},
                 [&](const received& r) { calls.set_value(r.calls); });
  EXPECT_EQ(calls.get_future().get(), 6U);
  queue->close();
}

}  // namespace
}  // namespace dunlin::rules
