#include <chrono>
#include <utility>

#include "rules/remoting/client.hpp"
#include "rules/remoting/connector.hpp"

namespace dunlin::rules::remoting {

std::string test_connection(const proto::Rocketmq& options,
                            const std::vector<std::string>& topics) {
  client c(options);
  queue_result worst;
  const auto answered = [&](queue_result r, const frame&) {
    worst = worse_result(std::move(worst), std::move(r));
  };
  // Without a topic, "not found" proves the connection.
  for (const auto& name : topics.empty() ? std::vector<std::string>{"dunlin_test"} : topics) {
    c.route(c.wire_name(name), [&](queue_result r, const topic_route& route) {
      // Name servers do not check credentials. This heartbeat joins no group.
      for (const auto& broker : route.brokers)
        c.call({broker.address, {}, {}},
               {request_code::heartbeat, {}, R"({"clientID":"dunlin-test"})"}, answered);
      const bool expected = topics.empty() && r.code == response_code::no_topic;
      answered(expected ? queue_result{} : std::move(r), {});
    });
  }
  c.run_until([&] { return !c.busy(); }, std::chrono::hours(1));  // each call has its timeout
  return worst.error;
}

}  // namespace dunlin::rules::remoting
