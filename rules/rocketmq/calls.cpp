#include "rules/rocketmq/calls.hpp"

#include <grpc/support/log.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <random>

#include "base/log.hpp"
#include "rules/rocketmq/answers.hpp"
#include "rules/rocketmq/tls_files.hpp"

namespace dunlin::rules {
namespace {

using clock = std::chrono::system_clock;

constexpr int connect_timeout_ms = 2000;
constexpr int reconnect_min_ms = 100, reconnect_max_ms = 2000;
// A peer that is gone without a word is noticed after these two; calls end by their own deadline
// before.
constexpr int keepalive_ms = 30'000, keepalive_timeout_ms = 10'000;
constexpr int answer_bytes_max = 16 << 20;  // one received message: 4 MiB body, properties, framing

std::string host_name() {
  std::array<char, 256> name{};
  return gethostname(name.data(), name.size() - 1) == 0 && name[0] != 0 ? name.data() : "localhost";
}

// Unique among all clients of the server: it keeps a consumer's settings by it.
std::string unique_client_id(const std::string& host) {
  static std::atomic<uint32_t> made{0};
  std::random_device random;
  return host + "@" + std::to_string(getpid()) + "@" + std::to_string(++made) + "@" +
         std::to_string(random());
}

std::shared_ptr<grpc::ChannelCredentials> credentials(const proto::Rocketmq& options) {
  if (!options.has_tls()) return grpc::InsecureChannelCredentials();
  auto files = read_tls_files(options.tls());
  return grpc::SslCredentials(
      {std::move(files.ca), std::move(files.key), std::move(files.certificate)});
}

// gRPC would write a line to stderr for each failed handshake. The rules tell of it once.
void quiet_grpc() {
  gpr_set_log_function([](gpr_log_func_args* a) { log::debug("grpc", {{"text", a->message}}); });
}

std::shared_ptr<grpc::Channel> connect(const proto::Rocketmq& options, const std::string& address) {
  quiet_grpc();
  grpc::ChannelArguments args;
  args.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, reconnect_min_ms);
  args.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, connect_timeout_ms);
  args.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, reconnect_max_ms);
  args.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, keepalive_ms);
  args.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, keepalive_timeout_ms);
  args.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  args.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY,
              0);  // $http_proxy is for the web, not for a message queue
  args.SetMaxReceiveMessageSize(answer_bytes_max);
  if (options.tls().has_server_name()) args.SetSslTargetNameOverride(options.tls().server_name());
  return grpc::CreateCustomChannel(address, credentials(options), args);
}

}  // namespace

rocketmq_client::rocketmq_client(const proto::Rocketmq& options)
    : options_(options), host_(host_name()), client_id_(unique_client_id(host_)) {
  server(options.endpoint());
}

rocketmq_server& rocketmq_client::server(const std::string& address) {
  for (const auto& s : servers_)
    if (s->address == address) return *s;
  servers_.push_back(std::make_unique<rocketmq_server>(rocketmq_server{
      servers_.size(), address, wire::MessagingService::NewStub(connect(options_, address))}));
  return *servers_.back();
}

void rocketmq_client::prepare(grpc::ClientContext& call, const std::string& client_id,
                              std::chrono::milliseconds timeout) {
  const auto now = clock::now();
  loop_.add_call(call);
  if (timeout.count() > 0) call.set_deadline(now + timeout);
  call.AddMetadata("x-mq-client-id", client_id);
  call.AddMetadata("x-mq-language", "CPP");
  call.AddMetadata("x-mq-client-version", "5.0.0");
  call.AddMetadata("x-mq-protocol", "v2");
  if (!options_.namespace_().empty()) call.AddMetadata("x-mq-namespace", options_.namespace_());
  if (options_.access_key().empty()) return;
  if (now - signed_at_ >= std::chrono::seconds(1)) {
    signature_ = sign({options_.access_key(), options_.secret_key()}, now);
    signed_at_ = now;
  }
  call.AddMetadata("x-mq-date-time", signature_.date_time);
  call.AddMetadata("authorization", signature_.authorization);
}

queue_result rocketmq_server::failed(const grpc::Status& status) const {
  return classify_transport(status.error_code(), status.error_message(), address);
}

}  // namespace dunlin::rules
