// Which proxies have the messages of a topic. Pure.
//
// A proxy that runs inside its broker (mode `local`) gives only the messages of that broker, so a
// consumer asks each of them. All other proxies give the messages of all brokers.
//
// Used by rocketmq_routes.
//
//   std::vector<std::string> all = proxies_of(response, "rocketmq:8081");
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "proto/rocketmq.pb.h"

namespace dunlin::rules {

// `home` is the configured proxy and comes first. It is alone if the route names fewer than two
// others: then its address in the route may be one that only the server's own network knows.
std::vector<std::string> proxies_of(const apache::rocketmq::v2::QueryRouteResponse& route,
                                    const std::string& home);

// The names of the readable master brokers.
std::vector<std::string> brokers_of(const apache::rocketmq::v2::QueryRouteResponse& route);

// The queues of all masters that are open for writing.
uint32_t writable_queues_of(const apache::rocketmq::v2::QueryRouteResponse& route);

}  // namespace dunlin::rules
