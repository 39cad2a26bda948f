// The keys of a rule that nodes older than 0.8 do not know. Such a node does not run a stored rule
// with one of them, yet acknowledges the rule's messages.
//
//   when_all_nodes_have(features_of_rule(json), p, done, [=] { store(json); });
#pragma once

#include <memory>
#include <string>

#include "broker/api/handle_catalog.hpp"
#include "broker/api/node_features.hpp"

namespace dunlin::api {

inline constexpr node_feature when_blocked_feature{
    "rule_when_blocked", "run a rule with when_blocked", "remove that key"};
inline constexpr node_feature conditions_feature{"rule_conditions", "run a rule with a condition",
                                                 "remove that key"};

// Empty also for a rule that cannot be read.
feature_list features_of_rule(const std::string& rule_json);

// Fills in member_facts::lacks_rules. As watch_nodes().
void watch_rule_keys(const std::shared_ptr<node_provider>& p, const catalog_ptr& c);

}  // namespace dunlin::api
