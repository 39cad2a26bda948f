#include "rules/rocketmq/topic_routes.hpp"

#include <utility>

#include "base/wall_clock.hpp"
#include "rules/rocketmq/answers.hpp"
#include "rules/rocketmq/proxies.hpp"

namespace dunlin::rules {
namespace {

constexpr std::chrono::seconds ask_every{10};

}  // namespace

void rocketmq_routes::find(const std::string& topic, found f) {
  route& r = routes_[topic];
  if (clock::now() >= r.ask_at) ask(topic, r);
  if (r.all.empty()) return r.waiting.push_back(std::move(f));
  f(r.all, r.behind);
}

void rocketmq_routes::ask(const std::string& topic, route& r) {
  r.ask_at = clock::now() + client_.request_timeout() + ask_every;
  wire::QueryRouteRequest request;
  client_.name_resource(*request.mutable_topic(), topic);
  client_.unary<wire::QueryRouteResponse>(
      client_.client_id(), client_.request_timeout(),
      [&](grpc::ClientContext* c) {
        return client_.home().stub->AsyncQueryRoute(c, request, client_.queue());
      },
      [this, &r](const grpc::Status& status, const wire::QueryRouteResponse& response) {
        r.ask_at = clock::now() + ask_every;
        if (status.ok() && response.status().code() == rocketmq_ok) {
          r.all.clear();
          for (const auto& address : proxies_of(response, client_.home().address))
            r.all.push_back(&client_.server(address));
          for (const auto& name : r.readable) r.lost[name] = wall_clock_ms();
          for (const auto& q : response.message_queues())
            if (q.broker().id() == 0) r.lost.erase(q.broker().name());
          r.behind = r.readable = brokers_of(response);
          if (r.all.size() > 1 || r.behind.size() == 1) r.behind.clear();
          r.queues_in_turn = r.behind.empty() ? 0 : writable_queues_of(response);
        }
        if (r.all.empty()) r.all = {&client_.home()};
        for (auto& f : std::exchange(r.waiting, {})) f(r.all, r.behind);
      });
}

}  // namespace dunlin::rules
