#include "broker/config/rule_json.hpp"

#include <absl/strings/str_replace.h>
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <cstdio>
#include <vector>

#include "base/json_limits.hpp"
#include "broker/config/check.hpp"
#include "broker/config/connectors.hpp"
#include "broker/config/render.hpp"

namespace dunlin::configuration {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Value;

constexpr const char* source = "the rule";  // faults begin with it, in the place of a file's name

node make_node(node::kind what, std::string text = {}) {
  return {what, std::move(text), {source}, {source}, {}};
}

// No key of a rule takes a section, so the content of one does not matter.
node to_node(const Value& v) {
  if (v.has_string_value()) return make_node(node::kind::scalar, v.string_value());
  if (v.has_bool_value()) return make_node(node::kind::scalar, v.bool_value() ? "true" : "false");
  if (v.has_number_value()) {
    char text[32];
    std::snprintf(text, sizeof text, "%.20g", v.number_value());
    return make_node(node::kind::scalar, text);
  }
  if (v.has_list_value()) {
    node list = make_node(node::kind::list);
    for (const Value& entry : v.list_value().values())
      list.members.emplace_back("", to_node(entry));
    return list;
  }
  return make_node(v.has_struct_value() ? node::kind::map : node::kind::null);
}

std::vector<const FieldDescriptor*> given_fields(const proto::Rule& r) {
  std::vector<const FieldDescriptor*> all;
  proto::Rule::GetReflection()->ListFields(r, &all);
  return all;
}

}  // namespace

absl::StatusOr<proto::Rule> read_rule(const std::string& json) {
  if (const auto over = exceeded_json_limit(json, json_token_limits))
    return absl::InvalidArgumentError("the rule " + *over);
  google::protobuf::Struct given;
  if (!google::protobuf::util::JsonStringToMessage(json, &given).ok())
    return absl::InvalidArgumentError("the rule is not a JSON object");
  node tree = make_node(node::kind::map);
  for (const auto& [key, value] : given.fields()) {
    const auto* field = proto::Rule::descriptor()->FindFieldByCamelcaseName(key);
    tree.members.emplace_back(field ? field->name() : key, to_node(value));
  }
  proto::Rule rule;
  origins from;
  faults wrong;
  fill(tree, rule, {from, wrong});
  if (!wrong.empty()) return wrong.status();
  return rule;
}

std::string to_json(const proto::Rule& r) {
  std::vector<std::string> parts;
  for (const auto* f : given_fields(r))
    parts.push_back('"' + f->json_name() +
                    "\":" + (f->is_repeated() ? render_list(r, *f) : render(r, *f)));
  return '{' + join(parts, ",") + '}';
}

bool lacks_connector(const proto::Rule& r, const proto::Config& c) {
  return r.has_connector() && find_connector(c, r.connector()) == nullptr;
}

absl::Status check_beside(const proto::Rule& r, const proto::Config& others) {
  if (others.has_cluster() && r.connector().empty() && !has_servers(others.rocketmq()))
    return absl::InvalidArgumentError(
        "rules need RocketMQ or a connector in a cluster. Hint: set rocketmq.endpoint or "
        "rocketmq.name_servers, or name a "
        "connector");
  proto::Config all;
  *all.mutable_connectors() = others.connectors();
  if (others.has_cluster()) all.mutable_cluster();
  *all.mutable_commands() = others.commands();
  *all.add_rules() = r;
  for (const auto& other : others.rules())
    if (other.id() != r.id() && !lacks_connector(other, others)) *all.add_rules() = other;
  origins from;
  std::vector<std::pair<std::string, std::string>> names;  // the caller knows no rule by its number
  for (int i = 0; i < all.rules_size(); ++i) {
    const std::string path = "rules." + std::to_string(i) + '.';
    for (const auto* f : given_fields(all.rules(i))) from[path + f->name()] = {source};
    names.emplace_back(": " + path, i == 0 ? ": " : " \"" + all.rules(i).id() + "\": ");
  }
  const node tree = make_node(node::kind::map);
  faults wrong;
  std::vector<std::string> warnings;
  check_rules({all, from, tree, wrong, warnings});
  if (wrong.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrReplaceAll(wrong.status().message(), names));
}

}  // namespace dunlin::configuration
