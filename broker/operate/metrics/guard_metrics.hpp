// The guard's part of /metrics and /healthz.
#pragma once

#include <string>
#include <vector>

#include "broker/guard/node_guard.hpp"
#include "broker/guard/reactor_watch.hpp"

namespace dunlin {

std::string render_guard(const guard::node_guard& g);  // Prometheus text
// The reactors that have stalled for seconds, so that their clients get no responses.
std::vector<std::string> stalled_reactors(const reactor_watch::all& watches, uint64_t now_ms);

}  // namespace dunlin
