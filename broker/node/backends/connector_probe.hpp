// POST /api/v1/connectors/{name}/test: connects to a connector's server with its own client, on
// a thread of its own. No message is sent or taken.
#pragma once

#include <string>
#include <vector>

#include "broker/api/http/task.hpp"
#include "proto/api.pb.h"
#include "proto/config.pb.h"
#include "rules/rule_set.hpp"

namespace dunlin {

// `node` is the name of this node. Fails with 503 if too many tests are running.
api::task<api::ConnectorTest> probe_connector(proto::Connector c, std::string node,
                                              std::vector<rules::running_rule> rules);

}  // namespace dunlin
