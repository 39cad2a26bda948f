// What an operator has to look after, as Prometheus text: a configuration that was refused, a
// login service that fails, and the room for connections, sessions and data. Its place is behind
// the text of metrics.hpp.
#pragma once

#include <cstdint>
#include <string>

namespace dunlin::metrics {

struct upkeep {
  bool configuration_refused = false;  // by the last reload; the node runs with the former one
  bool login_service_fails = false;
  int64_t connection_limit = 0;
  uint64_t offline_sessions = 0, offline_sessions_max = 0;
  std::string data_dir;
};

std::string render_upkeep(const upkeep& u);

}  // namespace dunlin::metrics
