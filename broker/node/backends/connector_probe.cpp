#include "broker/node/backends/connector_probe.hpp"

#include <algorithm>
#include <atomic>
#include <future>
#include <set>
#include <thread>
#include <utility>

#include "base/wall_clock.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/http/waiting.hpp"
#include "broker/config/connectors.hpp"
#include "rules/remoting/connector.hpp"
#include "rules/rocketmq/queue.hpp"

namespace dunlin {
namespace {

constexpr int connector_tests_max = 4;  // at the same time
constexpr std::chrono::milliseconds connector_test_timeout_max{5000};
std::atomic<int> connector_tests{0};

std::string test_webhook(rules::webhook_settings settings) {
  settings.timeout = std::min(settings.timeout, connector_test_timeout_max);
  std::promise<rules::queue_result> answer;
  rules::webhook_endpoint endpoint(std::move(settings));
  endpoint.post("test_" + std::to_string(wall_clock_ms()), R"({"rule":"","messages":[]})",
                [&](rules::queue_result r) { answer.set_value(std::move(r)); });
  return answer.get_future().get().error;
}

std::string run_connector_test(proto::Connector c, const std::vector<std::string>& topics,
                               const std::string& node, const std::string& client_id) {
  if (c.has_rocketmq()) {
    c.mutable_rocketmq()->set_request_timeout_ms(
        std::min<uint32_t>(c.rocketmq().request_timeout_ms(), connector_test_timeout_max.count()));
    const auto settings = configuration::rocketmq_settings_of(c.rocketmq());
    if (!settings.ok()) return std::string(settings.status().message());
    return settings->name_servers_size() > 0 ? rules::remoting::test_connection(*settings, topics)
                                             : rules::test_rocketmq(*settings, topics);
  }
  const auto with = [](auto settings, const auto& test) -> std::string {
    return settings.ok() ? test(std::move(*settings)) : std::string(settings.status().message());
  };
  if (c.has_kafka())
    return with(configuration::kafka_settings_of(c),
                [&](const auto& s) { return rules::test_kafka(s, topics); });
  if (c.has_mqtt())
    return with(configuration::bridge_settings_of(c),
                [&](const auto& s) { return bridge::test(s, node, client_id); });
  return with(configuration::webhook_settings_of(c), test_webhook);
}

}  // namespace

api::task<api::ConnectorTest> probe_connector(proto::Connector c, std::string node,
                                              std::vector<rules::running_rule> rules) {
  std::set<std::string> topics;
  std::string client_id;
  for (const auto& r : rules) {
    if (r.removed || r.config.connector() != c.name()) continue;
    topics.insert(r.config.queue());
    // A test would disconnect a rule that runs, and end the session of an inbound one.
    if (r.outbound && r.config.paused() && client_id.empty())
      client_id = r.config.remote_client_id();
  }
  rules.clear();  // the test must not keep their queues open
  if (++connector_tests > connector_tests_max) {
    --connector_tests;
    co_return api::error_response(503, "4 connector tests are running already", "try again");
  }
  co_await api::hop([](std::function<void()> f) { std::thread(std::move(f)).detach(); });
  const std::string error =
      run_connector_test(std::move(c), {topics.begin(), topics.end()}, node, client_id);
  --connector_tests;
  api::ConnectorTest out;
  out.set_ok(error.empty());
  out.set_error(api::clean(error));
  co_return out;
}

}  // namespace dunlin
