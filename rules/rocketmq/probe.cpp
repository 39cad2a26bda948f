#include <future>

#include "rules/rocketmq/answers.hpp"
#include "rules/rocketmq/calls.hpp"
#include "rules/rocketmq/queue.hpp"

namespace dunlin::rules {

std::string test_rocketmq(const proto::Rocketmq& options, const std::vector<std::string>& topics) {
  constexpr int topic_not_found = 40402;
  rocketmq_client client(options);
  std::string error;
  // Without a topic, "not found" proves the connection and the credentials.
  for (const auto& topic : topics.empty() ? std::vector<std::string>{"dunlin_test"} : topics) {
    const auto answer = std::make_shared<std::promise<queue_result>>();
    client.loop().post([&, answer] {
      wire::QueryRouteRequest request;
      client.name_resource(*request.mutable_topic(), topic);
      client.unary<wire::QueryRouteResponse>(
          client.client_id(), client.request_timeout(),
          [&](grpc::ClientContext* c) {
            return client.home().stub->AsyncQueryRoute(c, request, client.queue());
          },
          [&, answer](const grpc::Status& status, const wire::QueryRouteResponse& response) {
            const auto& s = response.status();
            answer->set_value(status.ok() ? classify(s.code(), s.message(), {"route", topic, {}})
                                          : client.home().failed(status));
          });
    });
    const queue_result r = answer->get_future().get();
    if (r.what == outcome::ok || (topics.empty() && r.code == topic_not_found)) continue;
    error = r.error;
    break;
  }
  client.loop().close([] {});
  return error;
}

}  // namespace dunlin::rules
