// rocketmq.namespace is in the header of every call and in every topic and group that a call names.
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <future>
#include <map>
#include <mutex>
#include <set>

#include "proto/rocketmq.grpc.pb.h"
#include "rules/rocketmq/queue.hpp"

namespace dunlin::rules {
namespace {

namespace wire = apache::rocketmq::v2;

struct namespace_recorder final : wire::MessagingService::Service {
  using context = grpc::ServerContext;
  using telemetry = grpc::ServerReaderWriter<wire::TelemetryCommand, wire::TelemetryCommand>;

  grpc::Status QueryRoute(context* c, const wire::QueryRouteRequest* r,
                          wire::QueryRouteResponse* out) override {
    return record("QueryRoute", *c, {r->topic()}, *out);
  }
  grpc::Status SendMessage(context* c, const wire::SendMessageRequest* r,
                           wire::SendMessageResponse* out) override {
    return record("SendMessage", *c, {r->messages(0).topic()}, *out);
  }
  grpc::Status Telemetry(context* c, telemetry* stream) override {
    for (wire::TelemetryCommand command; stream->Read(&command); stream->Write(command)) {
      const auto& s = command.settings().subscription();
      record("Telemetry", *c, {s.group()}, command);
      for (const auto& entry : s.subscriptions()) record("Telemetry", *c, {entry.topic()}, command);
    }
    return grpc::Status::OK;
  }
  grpc::Status ReceiveMessage(context* c, const wire::ReceiveMessageRequest* r,
                              grpc::ServerWriter<wire::ReceiveMessageResponse>* stream) override {
    wire::ReceiveMessageResponse out;
    record("ReceiveMessage", *c, {r->group(), r->message_queue().topic()}, out);
    stream->Write(out);
    return grpc::Status::OK;
  }
  grpc::Status AckMessage(context* c, const wire::AckMessageRequest* r,
                          wire::AckMessageResponse* out) override {
    return record("AckMessage", *c, {r->group(), r->topic()}, *out);
  }
  grpc::Status ChangeInvisibleDuration(context* c, const wire::ChangeInvisibleDurationRequest* r,
                                       wire::ChangeInvisibleDurationResponse* out) override {
    return record("ChangeInvisibleDuration", *c, {r->group(), r->topic()}, *out);
  }

  template <class Response>
  grpc::Status record(const std::string& call, const context& c,
                      const std::vector<wire::Resource>& resources, Response& out) {
    const std::lock_guard lock(mutex);
    const auto header = c.client_metadata().find("x-mq-namespace");
    if (header == c.client_metadata().end())
      seen[call].emplace("no header");
    else
      seen[call].emplace(header->second.data(), header->second.size());
    for (const auto& r : resources) seen[call].insert(r.resource_namespace());
    out.mutable_status()->set_code(20000);
    return grpc::Status::OK;
  }

  std::mutex mutex;
  std::map<std::string, std::set<std::string>> seen;  // namespaces by call
};

TEST(RocketmqNamespace, IsInEveryCall) {
  namespace_recorder recorder;
  int port = 0;
  grpc::ServerBuilder builder;
  builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port);
  builder.RegisterService(&recorder);
  const auto server = builder.BuildAndStart();
  proto::Rocketmq options;
  options.set_endpoint("127.0.0.1:" + std::to_string(port));
  options.set_namespace_("rmq-cn-1");

  const auto queue = make_rocketmq_queue(options);
  queue_message m;
  m.body = m.message_id = "1";
  m.receipt = "0 receipt";
  std::promise<void> sent, polled, acked, returned;
  queue->send("topic", {m}, [&](const queue_result&) { sent.set_value(); });
  queue->receive({"topic", "group"}, [&](const received&) { polled.set_value(); });
  queue->ack("topic", "group", {m}, [&](const queue_result&) { acked.set_value(); });
  queue->nack("topic", "group", m, std::chrono::seconds(10),
              [&](const queue_result&) { returned.set_value(); });
  for (auto* call : {&sent, &polled, &acked, &returned}) call->get_future().wait();
  queue->close();

  const std::lock_guard lock(recorder.mutex);
  for (const char* call : {"QueryRoute", "SendMessage", "Telemetry", "ReceiveMessage", "AckMessage",
                           "ChangeInvisibleDuration"})
    EXPECT_EQ(recorder.seen[call], std::set<std::string>{"rmq-cn-1"}) << call;
}

}  // namespace
}  // namespace dunlin::rules
