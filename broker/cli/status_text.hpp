// A node and its rules as text: `dunlin status` and `dunlin rules`. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proto/api.pb.h"

namespace dunlin::commands {

struct node_status {
  api::Node node;
  api::Rules rules;
  std::optional<api::Cluster> cluster = {};  // none: the node is alone
  api::Troubles of_all_nodes = {};
  api::Backlogs backlogs = {};
  double forgotten = 0;  // messages, since the node's start
};

// The sum of a metric over its labels, in the text of GET /metrics.
double total_of(std::string_view metrics, std::string_view name);
std::string status_text(const node_status& s);
std::string rules_text(const api::Rules& rules);

}  // namespace dunlin::commands
