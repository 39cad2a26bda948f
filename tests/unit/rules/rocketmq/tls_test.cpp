// The queue against a gRPC server that speaks TLS, as a RocketMQ proxy does: who trusts whom, and
// what an operator is told when they do not.
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <future>

#include "proto/rocketmq.grpc.pb.h"
#include "rules/rocketmq/queue.hpp"
#include "rules/rocketmq/tls_files.hpp"
#include "tests/fakes/authority.hpp"

namespace dunlin::rules {
namespace {

namespace wire = apache::rocketmq::v2;

struct proxy final : wire::MessagingService::Service {
  grpc::Status SendMessage(grpc::ServerContext*, const wire::SendMessageRequest*,
                           wire::SendMessageResponse* out) override {
    out->mutable_status()->set_code(20000);
    return grpc::Status::OK;
  }
};

class RocketmqTlsTest : public testing::Test {
 protected:
  void serve(bool asks_for_certificate = false) {
    proto::RocketmqTls names;
    names.set_ca(ca_.file);
    names.set_certificate(server_.certificate);
    names.set_key(server_.key);
    const auto files = read_tls_files(names);
    grpc::SslServerCredentialsOptions o(
        asks_for_certificate ? GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY
                             : GRPC_SSL_DONT_REQUEST_CLIENT_CERTIFICATE);
    o.pem_root_certs = files.ca;
    o.pem_key_cert_pairs.push_back({files.key, files.certificate});
    listen(grpc::SslServerCredentials(o));
  }
  void listen(const std::shared_ptr<grpc::ServerCredentials>& credentials) {
    int port = 0;
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", credentials, &port);
    builder.RegisterService(&proxy_);
    running_ = builder.BuildAndStart();
    options_.set_endpoint("127.0.0.1:" + std::to_string(port));
  }
  queue_result send() {
    const auto queue = make_rocketmq_queue(options_);
    std::promise<queue_result> answer;
    queue_message m;
    m.body = "x";
    m.message_id = "1";
    queue->send("topic", {m}, [&](queue_result r) { answer.set_value(std::move(r)); });
    auto r = answer.get_future().get();
    queue->close();
    return r;
  }
  void expect_fault(const std::string& part) {
    const auto r = send();
    EXPECT_EQ(r.what, outcome::misconfigured) << r.error;
    EXPECT_NE(r.error.find(part), std::string::npos) << r.error;
  }

  const fakes::authority ca_{"mq-ca"}, stranger_{"mq-stranger"};
  const fakes::authority::files server_ = ca_.issue("mq.example");
  proto::Rocketmq options_;
  proxy proxy_;
  std::unique_ptr<grpc::Server> running_;
};

TEST_F(RocketmqTlsTest, SendsToAServerThatItsAuthorityHasSigned) {
  serve();
  options_.mutable_tls()->set_ca(ca_.file);
  options_.mutable_tls()->set_server_name("mq.example");
  EXPECT_EQ(send().what, outcome::ok) << send().error;
}

TEST_F(RocketmqTlsTest, ShowsItsCertificateWhenTheServerAsksForOne) {
  serve(true);
  options_.mutable_tls()->set_ca(ca_.file);
  options_.mutable_tls()->set_server_name("mq.example");
  EXPECT_NE(send().what, outcome::ok);
  const auto client = ca_.issue("mq-client");
  options_.mutable_tls()->set_certificate(client.certificate);
  options_.mutable_tls()->set_key(client.key);
  EXPECT_EQ(send().what, outcome::ok) << send().error;
}

TEST_F(RocketmqTlsTest, ServerThatIsNotTrustedIsAFaultThatNamesTheKey) {
  serve();
  options_.mutable_tls()->set_ca(stranger_.file);
  options_.mutable_tls()->set_server_name("mq.example");
  expect_fault("rocketmq.tls.ca");
}

TEST_F(RocketmqTlsTest, ServerWithAnotherNameIsAFaultThatNamesTheKey) {
  serve();
  options_.mutable_tls()->set_ca(ca_.file);
  expect_fault("rocketmq.tls.server_name");
}

TEST_F(RocketmqTlsTest, ServerWithoutTlsIsAFault) {
  listen(grpc::InsecureServerCredentials());
  options_.mutable_tls()->set_ca(ca_.file);
  expect_fault("does not speak TLS");
}

}  // namespace
}  // namespace dunlin::rules
