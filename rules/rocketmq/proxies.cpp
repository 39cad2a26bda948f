#include "rules/rocketmq/proxies.hpp"

#include <algorithm>

namespace dunlin::rules {

namespace wire = apache::rocketmq::v2;

namespace {

std::string text_of(const wire::Address& a) {
  const bool ipv6 = a.host().find(':') != std::string::npos;
  return (ipv6 ? "[" + a.host() + "]" : a.host()) + ":" + std::to_string(a.port());
}

bool is_readable_master(const wire::MessageQueue& q) {
  return (q.permission() == wire::READ || q.permission() == wire::READ_WRITE) &&
         q.broker().id() == 0;
}

}  // namespace

std::vector<std::string> brokers_of(const wire::QueryRouteResponse& route) {
  std::vector<std::string> names;
  for (const auto& q : route.message_queues())
    if (is_readable_master(q) && std::ranges::find(names, q.broker().name()) == names.end())
      names.push_back(q.broker().name());
  return names;
}

uint32_t writable_queues_of(const wire::QueryRouteResponse& route) {
  return static_cast<uint32_t>(
      std::ranges::count_if(route.message_queues(), [](const wire::MessageQueue& q) {
        return (q.permission() == wire::WRITE || q.permission() == wire::READ_WRITE) &&
               q.broker().id() == 0;
      }));
}

std::vector<std::string> proxies_of(const wire::QueryRouteResponse& route,
                                    const std::string& home) {
  std::vector<std::string> named;
  for (const auto& q : route.message_queues()) {
    const auto& addresses = q.broker().endpoints().addresses();
    if (!is_readable_master(q) || addresses.empty()) continue;
    auto address = text_of(addresses[0]);
    if (std::ranges::find(named, address) == named.end()) named.push_back(std::move(address));
  }
  if (named.size() < 2) return {home};
  if (const auto at = std::ranges::find(named, home); at != named.end())
    std::rotate(named.begin(), at, at + 1);
  else
    named.insert(named.begin(), home);
  return named;
}

}  // namespace dunlin::rules
