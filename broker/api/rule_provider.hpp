// The rules of the node, as in provider.hpp: broker/node/backends/running_rules.hpp.
#pragma once

#include <absl/status/status.h>

#include <string>
#include <vector>

#include "broker/api/http/task.hpp"
#include "proto/api.pb.h"
#include "proto/config.pb.h"
#include "rules/dead_letter.hpp"
#include "rules/state.hpp"

namespace dunlin::api {

class rule_provider {
 public:
  virtual ~rule_provider() = default;
  // In the order of the configuration, also when a rule does not respond. It never fails.
  virtual task<std::vector<rules::rule_status>> statuses() = 0;
  // Those of the file and those of the catalog.
  virtual std::vector<proto::Rule> in_force() const = 0;
  // Whether the node could run the rule, as a new one or in the place of the one with its ID.
  virtual absl::Status check(const proto::Rule& rule) const = 0;
  // Ends when the node runs the rules that its catalog has now.
  virtual task<> await_in_force() = 0;

  // The oldest first. 404: there is no such rule, and none has left dead letters.
  virtual task<rules::dead_letter_page> dead_letters(std::string rule,
                                                     rules::dead_letter_query what) = 0;
  // Give dead letters back to where they came from, or delete them. They give how many.
  virtual task<size_t> retry_dead_letters(std::string rule, size_t most) = 0;
  virtual task<size_t> delete_dead_letters(std::string rule) = 0;
  // Makes a dead letter of the oldest message that keeps failing, and gives how many: 0 or 1.
  virtual task<size_t> skip_message(std::string rule) = 0;
  // Connects to the connector's server and logs in.
  virtual task<ConnectorTest> test_connector(std::string name) = 0;
};

}  // namespace dunlin::api
