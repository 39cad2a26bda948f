// Writes the metrics of a node as Prometheus text, the answer to GET /metrics.
//
// Used by serve.cpp:  render({&reactor0.count(), &reactor1.count()}, rule_statuses, read_process())
// One table in metrics.cpp has every counter of the reactors, with its unit and help. Reactors go
// on counting during a call, so published = delivered + queued + expired + refused + dropped holds
// exactly only when no message is on its way.
#pragma once

#include <string>
#include <vector>

#include "broker/operate/metrics/process.hpp"
#include "rules/state.hpp"
#include "runtime/counters.hpp"

namespace dunlin::metrics {

// `more` is added to the sums, but is no reactor.
std::string render(const std::vector<const counters*>& reactors,
                   const std::vector<rules::rule_status>& rules, const process_usage& process,
                   const counters* more = nullptr);

// One counter summed over the reactors, for GET /api/v1/node and $SYS:
//   total(reactors, &counters::connections)
int64_t total(const std::vector<const counters*>& reactors, relaxed_counter counters::*which);

}  // namespace dunlin::metrics
