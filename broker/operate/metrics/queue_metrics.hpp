// Writes the metrics of the queue inside the node as Prometheus text.
#pragma once

#include <string>
#include <vector>

#include "rules/queue/topic_status.hpp"

namespace dunlin::metrics {

std::string render(const std::vector<rules::topic_status>& queues);

}  // namespace dunlin::metrics
