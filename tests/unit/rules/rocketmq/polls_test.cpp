// How many long polls the queue asks of a rule.
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <future>
#include <mutex>
#include <set>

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

// One proxy for two brokers. It holds each poll until it has four.
struct shared_proxy final : wire::MessagingService::Service {
  grpc::Status QueryRoute(grpc::ServerContext* /*context*/,
                          const wire::QueryRouteRequest* /*request*/,
                          wire::QueryRouteResponse* out) override {
    for (const char* name : {"a", "a", "b"}) {
      auto* queue = out->add_message_queues();
      queue->set_permission(wire::READ_WRITE);
      queue->mutable_broker()->set_name(name);
    }
    out->mutable_status()->set_code(20000);
    return grpc::Status::OK;
  }
  grpc::Status Telemetry(
      grpc::ServerContext* /*context*/,
      grpc::ServerReaderWriter<wire::TelemetryCommand, wire::TelemetryCommand>* stream) override {
    for (wire::TelemetryCommand command; stream->Read(&command);) stream->Write(command);
    return grpc::Status::OK;
  }
  grpc::Status ReceiveMessage(
      grpc::ServerContext* /*context*/, const wire::ReceiveMessageRequest* request,
      grpc::ServerWriter<wire::ReceiveMessageResponse>* /*stream*/) override {
    {
      const std::lock_guard lock(mutex);
      asked.insert(request->message_queue().broker().name());
      if (asked.size() == 4) complete.set_value();
    }
    has_four.wait();
    return grpc::Status::OK;
  }

  std::mutex mutex;
  std::multiset<std::string> asked;
  std::promise<void> complete;
  const std::shared_future<void> has_four = complete.get_future();
};

TEST(RocketmqPolls, NameEachBrokerBehindOneProxy) {
  shared_proxy proxy;
  int port = 0;
  grpc::ServerBuilder builder;
  builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port);
  builder.RegisterService(&proxy);
  const auto server = builder.BuildAndStart();
  proto::Rocketmq options;
  options.set_endpoint("127.0.0.1:" + std::to_string(port));

  const auto queue = make_rocketmq_queue(options);
  for (int i = 0; i < 4; ++i)
    queue->receive({.topic = "topic", .group = "group", .calls = 4}, [](const received&) {});
  proxy.has_four.wait();
  queue->close();
  const std::lock_guard lock(proxy.mutex);
  EXPECT_EQ(proxy.asked, (std::multiset<std::string>{"a", "a", "b", "b"}));
}

}  // namespace
}  // namespace dunlin::rules
