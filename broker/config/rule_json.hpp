// One rule as JSON, the form in which the HTTP API takes it and the catalog keeps it. It has the
// keys and values of a rule in the file, and the same code checks it. Pure.
//
//   const auto rule = read_rule(R"({"id": "r", "type": "outbound", "topic": "a", "queue": "q"})");
//   if (rule.ok() && check_beside(*rule, in_force).ok()) store(to_json(*rule));
#pragma once

#include <absl/status/statusor.h>

#include <string>

#include "proto/config.pb.h"

namespace dunlin::configuration {

// Finds the faults of single keys. They may be in lowerCamelCase or in snake_case.
absl::StatusOr<proto::Rule> read_rule(const std::string& json);
// With the keys that are set, in lowerCamelCase.
std::string to_json(const proto::Rule& r);

// Whether the rule may join those of a good configuration. It replaces the one with its ID.
absl::Status check_beside(const proto::Rule& r, const proto::Config& others);

// Whether the rule names a connector that `c` does not have.
bool lacks_connector(const proto::Rule& r, const proto::Config& c);

}  // namespace dunlin::configuration
