#include "broker/node/providers/cluster_access.hpp"

namespace dunlin {
namespace {

constexpr std::chrono::seconds ask_node_timeout{10};

api::task<operate::cluster_facts> describe_members(other_nodes& others) {
  co_return co_await api::callback<operate::cluster_facts>(
      [&](auto& done) { others.describe(done); });
}

api::task<proto::ApiAnswer> call_node(other_nodes& others, std::string node, proto::ApiCall call) {
  co_return co_await api::callback<proto::ApiAnswer>(
      [&](auto& done) { others.call(node, std::move(call), done); });
}

}  // namespace

api::task<operate::cluster_facts> cluster_access::members() {
  return with_timeout(clock_, api::control_timeout, describe_members(others_));
}

api::task<api::response> cluster_access::ask(std::string node, api::request r) {
  auto call = call_node(others_, node, api::to_call(std::exchange(r, {})));  // frees the body
  const auto answer =
      co_await api::attempt(with_timeout(clock_, ask_node_timeout, std::move(call)));
  if (answer) co_return api::to_response(*answer, node);
  co_return api::response(api::error_response(504, "node " + node + " did not respond in time"));
}

api::task<bool> cluster_access::remove(std::string node) {
  co_return co_await api::callback<bool>([&](auto& done) { others_.remove(node, done); });
}

}  // namespace dunlin
