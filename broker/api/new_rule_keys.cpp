#include "broker/api/new_rule_keys.hpp"

#include <algorithm>

#include "broker/config/rule_json.hpp"

namespace dunlin::api {
namespace {

void add_features_of_rule(const proto::Rule& rule, feature_list& to) {
  if (rule.has_when_blocked()) to.push_back(when_blocked_feature);
  if (rule.has_condition()) to.push_back(conditions_feature);
}

feature_list features_of_stored_rules(const config_provider& p, const catalog_calls& c) {
  const auto file = p.configuration();
  feature_list all;
  for (const proto::Rule& r : c.rules())
    if (std::ranges::count(file->values.rules(), r.id(), &proto::Rule::id) == 0)
      add_features_of_rule(r, all);
  return all;
}

}  // namespace

feature_list features_of_rule(const std::string& rule_json) {
  feature_list all;
  if (const auto rule = configuration::read_rule(rule_json); rule.ok())
    add_features_of_rule(*rule, all);
  return all;
}

void watch_rule_keys(const std::shared_ptr<node_provider>& p, const catalog_ptr& c) {
  const node_provider& node = *p;  // owns the watch
  watch_features(
      p, [&node, c] { return features_of_stored_rules(node, *c); },
      &operate::member_facts::lacks_rules);
}

}  // namespace dunlin::api
