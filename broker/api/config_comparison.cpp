#include "broker/api/config_comparison.hpp"

#include <google/protobuf/util/message_differencer.h>

#include <map>
#include <set>
#include <utility>

#include "broker/api/http/proto_json.hpp"
#include "broker/api/node_watch.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

using body_comparison = std::function<bool(const std::string& mine, const std::string& theirs)>;

// The order of roles and rights has no meaning.
bool roles_differ(const std::string& mine, const std::string& theirs) {
  AccessRoles a, b;
  if (from_answer(mine, a) || from_answer(theirs, b)) return false;
  google::protobuf::util::MessageDifferencer as_sets;
  as_sets.set_repeated_field_comparison(google::protobuf::util::MessageDifferencer::AS_SET);
  return !as_sets.Compare(a, b);
}

// Of "rules.0.topics.1", these are "0" and "topics.1".
std::pair<std::string, std::string> entry_and_field(const Setting& s, const std::string& list) {
  const size_t dot = s.key().find('.', list.size());
  return {s.key().substr(list.size(), dot - list.size()), s.key().substr(dot + 1)};
}

// The entries of a list such as "rules.", without any order. A field that only one of two releases
// has counts if it is set.
std::multiset<std::set<std::string>> entries_of(const Configuration& c, const Configuration& other,
                                                const std::string& list) {
  std::set<std::string> other_fields;
  for (const Setting& s : other.settings())
    if (s.key().starts_with(list)) other_fields.insert(entry_and_field(s, list).second);
  std::map<std::string, std::set<std::string>> by_number;
  for (const Setting& s : c.settings()) {
    if (!s.key().starts_with(list)) continue;
    const auto [number, field] = entry_and_field(s, list);
    const std::string name = field.substr(0, field.find_last_not_of("0123456789") + 1);
    std::set<std::string>& entry = by_number[number];
    if (name.ends_with('.') || s.origin() != "default" || other_fields.contains(field))
      entry.insert(name + '=' + s.value());
  }
  std::multiset<std::set<std::string>> all;
  for (auto& [number, entry] : by_number) all.insert(std::move(entry));
  return all;
}

// A node that does not answer does not differ.
task<bool> differs_at_node(provider& p, const router& routes, std::string node, request r,
                           body_comparison differ) {
  const response mine = co_await routes.dispatch(r);
  const response theirs = co_await p.cluster->ask(node, r);
  co_return theirs.status == 200 && differ(mine.body, theirs.body);
}

auto ask_to_compare(provider& p, const router& routes, const request& r,
                    const body_comparison& differ) {
  return [&p, &routes, r, differ](const std::string& node) {
    return differs_at_node(p, routes, node, r, differ);
  };
}

auto ask_for_list(provider& p, const router& routes, const std::string& list) {
  const request r{.method = "GET", .path = "/api/v1/config", .query = {{"prefix", list}}};
  return ask_to_compare(p, routes, r, [list](const auto& mine, const auto& theirs) {
    Configuration a, b;
    if (from_answer(mine, a) || from_answer(theirs, b)) return false;
    return entries_of(a, b, list) != entries_of(b, a, list);
  });
}

}  // namespace

void compare_configurations(provider& p, const router& routes) {
  using operate::member_facts;
  const request roles{.method = "GET", .path = "/api/v1/roles"};
  watch_nodes(p, {[&p] { return p.configuration()->values.access().roles_size() > 0; },
                  ask_to_compare(p, routes, roles, roles_differ), &member_facts::other_roles});
  watch_nodes(p, {[&p] { return p.configuration()->values.rules_size() > 0; },
                  ask_for_list(p, routes, "rules."), &member_facts::other_rules});
  watch_nodes(p, {[&p] { return p.configuration()->values.topics().shared_groups_size() > 0; },
                  ask_for_list(p, routes, "topics.shared_groups."), &member_facts::other_groups});
}

}  // namespace dunlin::api
