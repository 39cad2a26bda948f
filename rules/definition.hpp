// What follows from a rule's configuration alone. Pure.
//
// Used by the rules, the node, the configuration check and the API.
//
//   filters_of(rule)  // {"sensors/#"} for `topic: sensors`
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proto/config.pb.h"
#include "rules/state.hpp"

namespace dunlin::rules {

// The topic filters of the rule: `topic`/#, or `topics`.
std::vector<std::string> filters_of(const proto::Rule& r);

// Whether a client ID matches an entry of a status rule's `clients`, where * matches any text.
bool matches_client(std::string_view pattern, std::string_view client_id);

// Fills the fields of the status that repeat the configuration.
void show_definition(const proto::Rule& r, rule_status& to);

}  // namespace dunlin::rules
