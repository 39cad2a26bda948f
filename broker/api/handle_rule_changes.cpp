// Makes, changes, pauses and removes rules. They are items of the catalog, so they stay after a
// restart and every node runs them (broker/node/backends/catalog_rules.hpp).
#include <optional>

#include "base/stable_hash.hpp"
#include "broker/api/handle_catalog.hpp"
#include "broker/config/rule_json.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

// A request about one rule, and what the node has under its ID.
struct rule_call {
  catalog_ptr node;
  std::string id, body;
  std::optional<proto::Rule> configured = {};
  std::string place = {};   // of the configured one: "dunlin.yaml:5:10"
  std::string stored = {};  // in the catalog, as JSON; empty: none
  std::map<std::string, std::string> headers = {};
};

std::string tag_of_rule(const std::string& json) {
  return '"' + std::to_string(stable_hash(json)) + '"';
}

// A proxy may have made the tag a weak one.
std::optional<response> check_rule_unchanged(const rule_call& c) {
  const auto none = c.headers.find("if-none-match"), same = c.headers.find("if-match");
  if (none != c.headers.end() && none->second == "*" && !c.stored.empty())
    return error_response(412, "a rule with the ID " + c.id + " already exists");
  if (same == c.headers.end()) return {};
  if (c.stored.empty()) return error_response(412, "the rule was removed after you read it");
  if (same->second == "*" || same->second.find(tag_of_rule(c.stored)) != std::string::npos)
    return {};
  return error_response(412, "the rule was changed after you read it",
                        "read it again, and repeat your change");
}

response show(const proto::Rule& r) {
  return {200, "application/json", configuration::to_json(r) + '\n'};
}

response wrong_rule(const absl::Status& s) {
  return error_response(absl::IsInvalidArgument(s) ? 400 : 409, std::string(s.message()),
                        "docs/concepts/rules.md describes rules");
}

response not_of_the_api(const rule_call& c) {
  if (!c.configured)
    return error_response(404, "there is no rule \"" + c.id + '"', "GET /api/v1/rules lists them");
  return error_response(409, "the rule \"" + c.id + "\" is in the configuration (" + c.place + ')',
                        "change it there, and reload");
}

// An empty `json` removes the rule.
catalog_change store(const rule_call& c, const std::string& json, const response& good) {
  catalog::Item item;
  item.set_key("rule/" + c.id);
  if (!json.empty()) item.set_rule(json);
  return {good, {std::move(item)}};
}

catalog_change put_rule(const rule_call& c) {
  if (c.configured) return not_of_the_api(c);
  if (const auto conflict = check_rule_unchanged(c)) return *conflict;
  auto rule = configuration::read_rule(c.body);
  if (!rule.ok()) return wrong_rule(rule.status());
  if (rule->has_id() && rule->id() != c.id)
    return error_response(400, "the id in the body differs from the one in the path",
                          "leave it out");
  rule->set_id(c.id);
  if (const auto s = c.node->check_rule(*rule); !s.ok()) return wrong_rule(s);
  return store(c, configuration::to_json(*rule), show(*rule));
}

template <bool paused>
catalog_change set_paused(const rule_call& c) {
  if (c.configured || c.stored.empty()) return not_of_the_api(c);
  auto rule = configuration::read_rule(c.stored);
  if (!rule.ok()) return wrong_rule(rule.status());
  rule->set_paused(paused);
  return store(c, configuration::to_json(*rule), show(*rule));
}

// If the file has got a rule with the same ID since, that one stays.
catalog_change remove_rule(const rule_call& c) {
  if (c.stored.empty()) return not_of_the_api(c);
  return store(c, "", count_response(1));
}

catalog_change show_definition(const rule_call& c) {
  if (c.configured) return show(*c.configured);
  if (c.stored.empty()) return not_of_the_api(c);
  return response{200, "application/json", c.stored + '\n', {{"ETag", tag_of_rule(c.stored)}}};
}

handler with_rule(const std::shared_ptr<const rule_provider>& p, const catalog_ptr& node,
                  catalog_change (*then)(const rule_call&)) {
  return [p, node, then](const request& r, const respond& done) {
    rule_call c{node, r.parameters.at("id"), r.body};
    c.headers = r.headers;
    const auto file = p->configuration();
    for (int i = 0; i < file->values.rules_size(); ++i) {
      if (file->values.rules(i).id() != c.id) continue;
      c.configured = file->values.rules(i);
      c.place = place_of(*file, "rules." + std::to_string(i) + ".id");
    }
    if (r.method != "PUT" && !node->items()) return done(then(c).answer);
    const auto edit = [c, then](const catalog::store& items) -> catalog_change {
      const auto found = items.find("rule/" + c.id);
      if (!found.ok()) return disk_fault(found.status());
      rule_call with_stored = c;
      with_stored.stored = found->value_or(catalog::Item()).rule();
      return then(with_stored);
    };
    if (r.method == "GET" || r.method == "HEAD")
      return with_catalog(node, done,
                          [edit, done](const catalog::store& items) { done(edit(items).answer); });
    const auto when_running = [node, done](const response& answer) {
      if (answer.status != 200) return done(answer);
      node->when_in_force(
          [answer, done](const absl::Status& s) { done(s.ok() ? answer : disk_fault(s)); });
    };
    change_catalog(node, when_running, edit);
  };
}

}  // namespace

void add_rule_changes(router& r, const std::shared_ptr<const rule_provider>& p,
                      const catalog_ptr& c) {
  r.add("GET", "/api/v1/rules/{id}/definition", right::read, with_rule(p, c, show_definition))
      .describe<proto::Rule>("The definition of a rule.");
  r.add("PUT", "/api/v1/rules/{id}", right::administer, with_rule(p, c, put_rule))
      .describe<proto::Rule>(
          "Creates or replaces a rule. With the definition's ETag in If-Match, or with "
          "If-None-Match: *, a conflict gets 412.")
      .body<proto::Rule>("type, and the fields that this type needs");
  r.add("DELETE", "/api/v1/rules/{id}", right::administer, with_rule(p, c, remove_rule))
      .describe<Done>("Removes a rule.");
  r.add("POST", "/api/v1/rules/{id}/pause", right::administer, with_rule(p, c, set_paused<true>))
      .describe<proto::Rule>("Pauses a rule.");
  r.add("POST", "/api/v1/rules/{id}/resume", right::administer, with_rule(p, c, set_paused<false>))
      .describe<proto::Rule>("Resumes a paused rule.");
}

}  // namespace dunlin::api
