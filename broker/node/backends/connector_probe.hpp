// POST /api/v1/connectors/{name}/test: connects to a connector's server with its own client, on
// a thread of its own. No message is sent or taken.
#pragma once

#include <absl/status/statusor.h>

#include <functional>
#include <string>
#include <vector>

#include "proto/config.pb.h"
#include "rules/rule_set.hpp"

namespace dunlin {

// `done`: as in api::rule_provider::test_connector.
void test_connector(const proto::Config& config, const std::vector<rules::running_rule>& rules,
                    const std::string& name, std::function<void(absl::StatusOr<std::string>)> done);

}  // namespace dunlin
