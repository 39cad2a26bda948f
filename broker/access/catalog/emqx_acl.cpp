#include "broker/access/catalog/emqx_acl.hpp"

#include <absl/strings/str_replace.h>
#include <jansson.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/access/web_tokens.hpp"
#include "broker/mqtt/compare_filters.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::catalog {
namespace {

constexpr size_t acl_rules_max = 1000;  // each is compared with all others

struct acl_rule {
  std::string topic;
  bool allows = true;
  std::string action;       // publish, subscribe or all
  const json_t* source;     // for errors
  std::string filled = {};  // the topic with the client's values
};
using acl_rules = std::vector<acl_rule>;

absl::Status unsupported(const json_t* rule, const std::string& why) {
  constexpr size_t quoted_bytes_max = 300;
  return absl::InvalidArgumentError(
      "the acl rule " + access::json_text(rule).substr(0, quoted_bytes_max) + ' ' + why);
}

std::string_view string_of(const json_t* value) {
  return json_is_string(value) ? json_string_value(value) : "";
}

// Empty: it is none.
std::string action_named(std::string_view name) {
  if (name == "pub" || name == "publish") return "publish";
  if (name == "sub" || name == "subscribe") return "subscribe";
  return name == "all" ? "all" : "";
}

absl::Status add_topics(const json_t* list, acl_rule r, acl_rules& to) {
  if (!json_is_array(list)) return unsupported(r.source, "has no list of topics");
  for (size_t i = 0; i < json_array_size(list); ++i) {
    r.topic = string_of(json_array_get(list, i));
    to.push_back(r);
  }
  return absl::OkStatus();
}

bool is_unconditional(std::string_view field, const json_t* value) {
  if (field == "qos") {
    const std::string levels = access::json_text(value);
    return levels == "[0,1,2]" || levels == "[0.0,1.0,2.0]";
  }
  if (field == "retain") return string_of(value) == "all";
  return field == "permission" || field == "action" || field == "topic" || field == "topics";
}

absl::Status add_listed_rule(json_t* given, acl_rules& to) {
  const std::string_view permission = string_of(json_object_get(given, "permission"));
  acl_rule r{
      {}, permission == "allow", action_named(string_of(json_object_get(given, "action"))), given};
  if ((!r.allows && permission != "deny") || r.action.empty())
    return unsupported(given, "lacks a valid permission or action");
  for (void* at = json_object_iter(given); at; at = json_object_iter_next(given, at))
    if (const json_t* value = json_object_iter_value(at);
        !json_is_null(value) && !is_unconditional(json_object_iter_key(at), value))
      return unsupported(given, std::string("depends on ") + json_object_iter_key(at));
  const json_t* topic = json_object_get(given, "topic");
  if (!json_is_string(topic)) return add_topics(json_object_get(given, "topics"), r, to);
  r.topic = string_of(topic);
  to.push_back(std::move(r));
  return absl::OkStatus();
}

absl::Status read_rules(const json_t* acl, acl_rules& to) {
  if (!json_is_array(acl) && !json_is_object(acl))
    return absl::InvalidArgumentError("the acl is neither a list nor an object");
  absl::Status s;
  for (size_t i = 0; i < json_array_size(acl); ++i)
    s.Update(add_listed_rule(json_array_get(acl, i), to));
  for (const char* key : {"pub", "sub", "all"})
    if (const json_t* list = json_object_get(acl, key); list && !json_is_null(list))
      s.Update(add_topics(list, {{}, true, action_named(key), list}, to));
  if (to.size() > acl_rules_max)
    return absl::InvalidArgumentError("the acl has over " + std::to_string(acl_rules_max) +
                                      " topics");
  return s;
}

// Leaves the topic empty if the rule matches nothing for this client.
absl::Status translate_topic(acl_rule& r, const core::topic_user& who) {
  const auto with = [&r](std::string_view client_id, std::string_view user) {
    return absl::StrReplaceAll(
        r.topic, {{"${clientid}", std::string(client_id)}, {"${username}", std::string(user)}});
  };
  if (r.topic.starts_with("eq ")) {
    r.topic.erase(0, 3);
    if (mqtt::has_wildcard(r.topic) || r.topic.find("${") != std::string::npos)
      return unsupported(r.source, "has eq with a wildcard or a placeholder");
  }
  const std::string example = with("x", "x");
  if (example.find("${") != std::string::npos || example.find('%') != std::string::npos)
    return unsupported(r.source, "has % or a placeholder other than ${clientid} and ${username}");
  if (!mqtt::valid_topic_filter(example) || example.starts_with("$share/") ||
      example.starts_with("$delayed/"))
    return unsupported(r.source, "has no plain topic filter");
  const auto fits = [&r](std::string_view placeholder, std::string_view value) {
    return r.topic.find(placeholder) == std::string::npos ||
           (!value.empty() && core::topic_pattern::fits(value) &&
            value.find('%') == std::string_view::npos);
  };
  const bool has_values = fits("${clientid}", who.client_id) && fits("${username}", who.user_name);
  if (!has_values && !r.allows)
    return unsupported(r.source, "needs a client ID or user name without / + # %");
  r.filled = with(who.client_id, who.user_name);
  // With %c and %u, a name cannot turn a permission into one for $ topics or other clients.
  r.topic = !has_values ? "" : r.allows ? with("%c", "%u") : r.filled;
  return absl::OkStatus();
}

// Whether `later` would have another effect here than after `earlier` in EMQX, whose wildcards also
// match topics that begin with $.
bool depends_on_order(const acl_rule& earlier, const acl_rule& later) {
  if (earlier.allows == later.allows ||
      (earlier.action != later.action && earlier.action != "all" && later.action != "all"))
    return false;
  if (earlier.allows) return mqtt::overlaps(earlier.filled, later.filled);
  return later.filled.starts_with('$') && mqtt::has_wildcard(earlier.filled.substr(0, 1));
}

bool is_emqx_rule(const json_t* rule) {
  const std::string_view permission = string_of(json_object_get(rule, "permission"));
  const bool has_topic = json_object_get(rule, "topic") || json_object_get(rule, "topics");
  const bool has_action = !action_named(string_of(json_object_get(rule, "action"))).empty();
  // One mistake in a rule must not lift all restrictions.
  return (permission == "allow" || permission == "deny") + has_topic + has_action >= 2;
}

std::unique_ptr<json_t, void (*)(json_t*)> parse_acl(std::string_view json) {
  return {json_loadb(json.data(), json.size(), JSON_REJECT_DUPLICATES, nullptr), json_decref};
}

}  // namespace

bool is_emqx_acl(std::string_view json) {
  const auto acl = parse_acl(json);
  for (size_t i = 0; i < json_array_size(acl.get()); ++i)
    if (is_emqx_rule(json_array_get(acl.get(), i))) return true;
  for (const char* key : {"pub", "sub", "all"}) {
    const json_t* list = json_object_get(acl.get(), key);
    if (json_is_array(list) || json_is_null(list)) return true;  // Go writes an empty list as null
  }
  return json == "[]" || json == "{}";
}

Right rule_without_effect() {
  Right nothing;
  nothing.set_filter("$SYS/broker/version");  // no client may publish there
  nothing.set_deny("publish");
  return nothing;
}

absl::StatusOr<google::protobuf::RepeatedPtrField<Right>> read_emqx_acl(
    std::string_view json, const core::topic_user& who) {
  const auto acl = parse_acl(json);
  acl_rules all;
  if (auto s = read_rules(acl.get(), all); !s.ok()) return s;
  while (!all.empty() && !all.back().allows && all.back().topic == "#") all.pop_back();
  for (acl_rule& r : all)
    if (auto s = translate_topic(r, who); !s.ok()) return s;
  std::erase_if(all, [](const acl_rule& r) { return r.topic.empty(); });

  google::protobuf::RepeatedPtrField<Right> topics;
  for (auto r = all.begin(); r != all.end(); ++r) {
    if (std::any_of(all.begin(), r, [&r](const acl_rule& e) { return depends_on_order(e, *r); }))
      return unsupported(r->source, "contradicts an earlier rule");
    Right& right = *topics.Add();
    right.set_filter(r->topic);
    r->allows ? right.set_allow(r->action) : right.set_deny(r->action);
  }
  if (topics.empty()) *topics.Add() = rule_without_effect();
  return topics;
}

}  // namespace dunlin::catalog
