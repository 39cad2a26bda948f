// The cluster's part of /metrics.
#pragma once

#include <string>

#include "broker/operate/cluster_facts.hpp"

namespace dunlin {

std::string render_cluster(const operate::cluster_facts& c);  // Prometheus text

}  // namespace dunlin
