// Connections to RocketMQ 5 proxies: their channels, and for each call its headers, signature and
// deadline.
//
// Used by rocketmq_queue and its consumers, on the event loop's thread.
//
//   auto& stub = *client.home().stub;
//   client.unary<wire::HeartbeatResponse>(
//       client.client_id(), client.request_timeout(),
//       [&](auto* c) { return stub.AsyncHeartbeat(c, request, client.queue()); },
//       [](const grpc::Status& status, const wire::HeartbeatResponse& response) { ... });
#pragma once

#include <grpcpp/grpcpp.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "proto/config.pb.h"
#include "proto/rocketmq.grpc.pb.h"
#include "rules/queue/message_queue.hpp"
#include "rules/rocketmq/event_loop.hpp"
#include "rules/rocketmq/signature.hpp"

namespace dunlin::rules {

namespace wire = apache::rocketmq::v2;

// One proxy.
struct rocketmq_server {
  size_t number;        // among those of the client
  std::string address;  // "host:port"
  std::unique_ptr<wire::MessagingService::Stub> stub;

  // What a call without an answer means for the sender.
  queue_result failed(const grpc::Status& status) const;
};

class rocketmq_client {
 public:
  explicit rocketmq_client(const proto::Rocketmq& options);

  rocketmq_event_loop& loop() { return loop_; }
  grpc::CompletionQueue* queue() { return loop_.queue(); }
  rocketmq_server& home() { return *servers_.front(); }  // the configured one
  rocketmq_server& server(size_t number) {
    return number < servers_.size() ? *servers_[number] : home();
  }
  rocketmq_server& server(const std::string& address);
  const proto::Rocketmq& options() const { return options_; }
  std::chrono::milliseconds request_timeout() const {
    return std::chrono::milliseconds(options_.request_timeout_ms());
  }
  const std::string& host() const { return host_; }  // this machine's name
  const std::string& client_id() const {
    return client_id_;
  }  // for sending; a consumer has its own

  // Sets the name of a topic or consumer group in a request, with rocketmq.namespace.
  void name_resource(wire::Resource& resource, const std::string& name) const {
    resource.set_resource_namespace(options_.namespace_());
    resource.set_name(name);
  }

  // Starts to count the call as running and sets its headers and, where not 0, its deadline.
  // Whoever prepares a call passes it to loop().remove_call() at its end.
  void prepare(grpc::ClientContext& call, const std::string& client_id,
               std::chrono::milliseconds timeout);

  // A call with one answer. start(context) makes the reader; done(status, response) runs on the
  // thread.
  template <class Response, class Start, class Done>
  void unary(const std::string& client_id, std::chrono::milliseconds timeout, Start&& start,
             Done&& done);

 private:
  const proto::Rocketmq options_;
  const std::string host_;
  const std::string client_id_;
  std::vector<std::unique_ptr<rocketmq_server>> servers_;
  rocketmq_signature signature_;
  std::chrono::system_clock::time_point signed_at_;
  rocketmq_event_loop loop_;  // last: its thread uses the others until it has ended
};

template <class Response, class Start, class Done>
void rocketmq_client::unary(const std::string& client_id, std::chrono::milliseconds timeout,
                            Start&& start, Done&& done) {
  struct call final : rocketmq_event {
    call(rocketmq_event_loop& l, Done&& d) : loop(l), done(std::forward<Done>(d)) {}
    void fire(bool) override {
      const std::unique_ptr<call> self(this);
      loop.remove_call(context);
      done(status, response);
    }
    rocketmq_event_loop& loop;
    std::decay_t<Done> done;
    grpc::ClientContext context;
    Response response;
    grpc::Status status;
    std::unique_ptr<grpc::ClientAsyncResponseReader<Response>> reader;
  };
  auto* c = new call(loop_, std::forward<Done>(done));  // deletes itself when it has its answer
  prepare(c->context, client_id, timeout);
  c->reader = start(&c->context);
  c->reader->Finish(&c->response, &c->status, c);
}

}  // namespace dunlin::rules
