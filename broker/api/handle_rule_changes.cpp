// Makes, changes, pauses and removes rules. They are items of the catalog, so they stay after a
// restart and every node runs them (broker/node/backends/catalog_rules.hpp).
#include <functional>
#include <optional>

#include "base/stable_hash.hpp"
#include "broker/api/catalog_provider.hpp"
#include "broker/api/routes.hpp"
#include "broker/api/rule_provider.hpp"
#include "broker/config/rule_json.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

// What the node has under the ID of a rule.
struct known_rule {
  std::string id;
  std::optional<proto::Rule> configured = {};
  std::string place = {};   // of the configured one: "dunlin.yaml:5:10"
  std::string stored = {};  // in the catalog, as JSON; empty: none
};

known_rule find_configured_rule(const provider& p, const request& r) {
  known_rule known{r.parameters.at("id")};
  const auto file = p.configuration();
  for (int i = 0; i < file->values.rules_size(); ++i) {
    if (file->values.rules(i).id() != known.id) continue;
    known.configured = file->values.rules(i);
    known.place = place_of(*file, "rules." + std::to_string(i) + ".id");
  }
  return known;
}

std::optional<failure> read_stored_rule(const catalog::store& items, known_rule& into) {
  const auto found = items.find("rule/" + into.id);
  if (!found.ok()) return disk_fault(found.status());
  into.stored = found->value_or(catalog::Item()).rule();
  return std::nullopt;
}

std::string tag_of_rule(const std::string& json) {
  return '"' + std::to_string(stable_hash(json)) + '"';
}

// A proxy may have made the tag a weak one.
std::optional<failure> check_rule_unchanged(const request& r, const known_rule& c) {
  const auto none = r.headers.find("if-none-match"), same = r.headers.find("if-match");
  if (none != r.headers.end() && none->second == "*" && !c.stored.empty())
    return error_response(412, "a rule with the ID " + c.id + " already exists");
  if (same == r.headers.end()) return {};
  if (c.stored.empty()) return error_response(412, "the rule was removed after you read it");
  if (same->second == "*" || same->second.find(tag_of_rule(c.stored)) != std::string::npos)
    return {};
  return error_response(412, "the rule was changed after you read it",
                        "read it again, and repeat your change");
}

response show_rule_json(const std::string& json) { return {200, "application/json", json + '\n'}; }

failure wrong_rule(const absl::Status& s) {
  return error_response(absl::IsInvalidArgument(s) ? 400 : 409, std::string(s.message()),
                        "docs/concepts/rules.md describes rules");
}

failure not_of_the_api(const known_rule& c) {
  if (!c.configured)
    return error_response(404, "there is no rule \"" + c.id + '"', "GET /api/v1/rules lists them");
  return error_response(409, "the rule \"" + c.id + "\" is in the configuration (" + c.place + ')',
                        "change it there, and reload");
}

// Returns the JSON to store. An empty one removes the rule.
using rule_editor = std::function<result<std::string>(const known_rule&)>;

// Gives what it has stored, when the node has put that in force.
task<std::string> change_rule(provider& p, known_rule known, rule_editor edit) {
  std::string json;
  co_await change_catalog(p, [&](const catalog::store& items) -> result<catalog_change> {
    if (const auto fault = read_stored_rule(items, known)) return *fault;
    result<std::string> edited = edit(known);
    if (!edited) return edited.error();
    json = *std::move(edited);
    catalog::Item item;
    item.set_key("rule/" + known.id);
    if (!json.empty()) item.set_rule(json);
    return catalog_change{{std::move(item)}};
  });
  co_await p.rules->await_in_force();
  co_return json;
}

task<response> put_rule(provider& p, request r) {
  const auto edit = [&](const known_rule& known) -> result<std::string> {
    if (known.configured) return not_of_the_api(known);
    if (const auto conflict = check_rule_unchanged(r, known)) return *conflict;
    auto rule = configuration::read_rule(r.body);
    if (!rule.ok()) return wrong_rule(rule.status());
    if (rule->has_id() && rule->id() != known.id)
      return error_response(400, "the id in the body differs from the one in the path",
                            "leave it out");
    rule->set_id(known.id);
    if (const auto s = p.rules->check(*rule); !s.ok()) return wrong_rule(s);
    return configuration::to_json(*rule);
  };
  co_return show_rule_json(co_await change_rule(p, find_configured_rule(p, r), edit));
}

template <bool paused>
task<response> set_paused(provider& p, request r) {
  if (!p.catalog->items()) co_return not_of_the_api(find_configured_rule(p, r));
  const auto edit = [](const known_rule& known) -> result<std::string> {
    if (known.configured || known.stored.empty()) return not_of_the_api(known);
    auto rule = configuration::read_rule(known.stored);
    if (!rule.ok()) return wrong_rule(rule.status());
    rule->set_paused(paused);
    return configuration::to_json(*rule);
  };
  co_return show_rule_json(co_await change_rule(p, find_configured_rule(p, r), edit));
}

// If the file has got a rule with the same ID since, that one stays.
task<Done> remove_rule(provider& p, request r) {
  if (!p.catalog->items()) co_return not_of_the_api(find_configured_rule(p, r));
  const auto edit = [](const known_rule& known) -> result<std::string> {
    if (known.stored.empty()) return not_of_the_api(known);
    return "";
  };
  co_await change_rule(p, find_configured_rule(p, r), edit);
  co_return counted(1);
}

task<response> show_definition(provider& p, request r) {
  known_rule known = find_configured_rule(p, r);
  if (p.catalog->items()) {
    const catalog::store* const items = co_await read_catalog(p);
    if (const auto fault = read_stored_rule(*items, known)) co_return *fault;
  }
  if (known.configured) co_return show_rule_json(configuration::to_json(*known.configured));
  if (known.stored.empty()) co_return not_of_the_api(known);
  response shown = show_rule_json(known.stored);
  shown.headers.emplace_back("ETag", tag_of_rule(known.stored));
  co_return shown;
}

}  // namespace

void add_rule_changes(router& r, provider& p) {
  r.add("GET", "/api/v1/rules/{id}/definition", right::read, with(p, show_definition))
      .describe<proto::Rule>("The definition of a rule.");
  r.add("PUT", "/api/v1/rules/{id}", right::administer, with(p, put_rule))
      .describe<proto::Rule>(
          "Creates or replaces a rule. With the definition's ETag in If-Match, or with "
          "If-None-Match: *, a conflict gets 412.")
      .unparsed_body<proto::Rule>("type, and the fields that this type needs");
  r.add("DELETE", "/api/v1/rules/{id}", right::administer, with(p, remove_rule))
      .describe("Removes a rule.");
  r.add("POST", "/api/v1/rules/{id}/pause", right::administer, with(p, set_paused<true>))
      .describe<proto::Rule>("Pauses a rule.");
  r.add("POST", "/api/v1/rules/{id}/resume", right::administer, with(p, set_paused<false>))
      .describe<proto::Rule>("Resumes a paused rule.");
}

}  // namespace dunlin::api
