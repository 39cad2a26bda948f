// dunlin rules: lists, creates, changes, pauses, tests and removes rules, and tests connectors.
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <iostream>
#include <memory>
#include <set>

#include "broker/cli/command_line.hpp"
#include "broker/cli/status_text.hpp"

namespace dunlin::commands {
namespace {

using google::protobuf::Struct;

struct rule_command {
  std::string id;                 // of a rule or a connector
  std::vector<std::string> keys;  // KEY=VALUE
  bool this_node = false;
  // test
  std::string topic, queue, payload, client_id;
  uint32_t qos = 1;
  std::vector<std::string> properties;  // NAME=VALUE
};

std::string rule_path(const rule_command& r, const char* more = "") {
  return "/api/v1/rules/" + api::percent_encode(r.id) + more;
}

int list_all_rules(const node_command& c, const rule_command& r) {
  const auto reply = ask(c, "GET", r.this_node ? "/api/v1/rules" : "/api/v1/rules?cluster=true");
  api::Rules all;
  if (!understood(reply, all)) return failed;
  std::cout << (c.json ? reply->body : rules_text(all));
  for (const auto& node : all.not_heard())
    std::cerr << "warning: node " << printable(node)
              << " did not respond; its figures are missing\n";
  return ok;
}

// Prints the rule's definition with --json, and otherwise the text.
int report_rule(const node_command& c, const std::optional<api::http_reply>& reply,
                const std::string& text) {
  if (!reply) return failed;
  if (reply->status != 200) return refused(*reply);
  std::cout << (c.json || text.empty() ? reply->body : text + '\n');
  return ok;
}

// The node checks the keys and the values. False: it has printed what is wrong.
bool set_rule_keys(const std::vector<std::string>& keys, Struct& rule) {
  std::set<std::string> seen;
  for (const std::string& given : keys) {
    const size_t equals = given.find('=');
    if (equals == std::string::npos || equals == 0) {
      std::cerr << printable(given) << ": not KEY=VALUE. Hint: for example type=outbound\n";
      return false;
    }
    const std::string key = given.substr(0, equals), value = given.substr(equals + 1);
    const auto* field = proto::Rule::descriptor()->FindFieldByName(key);
    if (field == nullptr) field = proto::Rule::descriptor()->FindFieldByCamelcaseName(key);
    const std::string name = field != nullptr ? field->json_name() : key;
    auto& fields = *rule.mutable_fields();
    if (seen.insert(name).second || value.empty()) fields.erase(name);
    if (field != nullptr && value.empty()) continue;
    if (field != nullptr && field->is_repeated())
      fields[name].mutable_list_value()->add_values()->set_string_value(value);
    else
      fields[name].set_string_value(value);
  }
  return true;
}

template <bool create>
int write_rule(const node_command& c, const rule_command& r) {
  if (Struct scratch; !set_rule_keys(r.keys, scratch)) return wrong_configuration;
  const auto before = ask(c, "GET", rule_path(r, "/definition"));
  if (!before) return failed;
  if (create && before->status == 200) {
    std::cerr << "the rule \"" << printable(r.id) << "\" exists. Hint: `dunlin rules change`\n";
    return failed;
  }
  if (create && before->status != 404) return refused(*before);
  Struct rule;
  if (!create && !understood(before, rule)) return failed;
  set_rule_keys(r.keys, rule);
  return report_rule(c, ask(c, "PUT", rule_path(r), api::to_request_json(rule)),
                     create ? "created" : "changed");
}

int show_rule(const node_command& c, const rule_command& r) {
  return report_rule(c, ask(c, "GET", rule_path(r, "/definition")), "");
}
int pause_rule(const node_command& c, const rule_command& r) {
  return report_rule(c, ask(c, "POST", rule_path(r, "/pause")), "paused");
}
int resume_rule(const node_command& c, const rule_command& r) {
  return report_rule(c, ask(c, "POST", rule_path(r, "/resume")), "resumed");
}
int remove_rule(const node_command& c, const rule_command& r) {
  return report_rule(c, ask(c, "DELETE", rule_path(r)), "removed");
}

int skip_failing_message(const node_command& c, const rule_command& r) {
  const auto reply = ask(c, "POST", rule_path(r, "/skip"));
  api::Done skipped;
  if (!understood(reply, skipped)) return failed;
  if (c.json)
    std::cout << reply->body;
  else if (skipped.count() > 0)
    std::cout << "skipped\n";
  else
    std::cerr << "no message of this rule is failing on this node\n";
  return skipped.count() > 0 ? ok : failed;
}

std::string effects_text(const api::RuleEffects& all) {
  if (all.effects().empty() && all.filtered().empty()) return "no rule matches this message\n";
  std::vector<row> rows{{"rule", "connector", "to", "result"}};
  for (const auto& e : all.effects())
    rows.push_back({e.rule(), e.connector().empty() ? "-" : e.connector(),
                    !e.topic().empty()   ? "topic " + printable(e.topic())
                    : !e.queue().empty() ? "queue " + e.queue()
                                         : "-",
                    !e.dead_letter().empty() ? "dead letter: " + printable(e.dead_letter())
                    : e.paused()             ? "would wait: the rule is paused"
                                             : "would be sent"});
  for (const auto& f : all.filtered())
    rows.push_back(
        {f.rule(), "-", "-", "filtered (" + printable(f.reason()) + "): " + printable(f.detail())});
  return table(rows);
}

int test_rules(const node_command& c, const rule_command& r) {
  api::RuleTrial trial;
  trial.set_topic(r.topic);
  trial.set_queue(r.queue);
  trial.set_payload(r.payload);
  trial.set_client_id(r.client_id);
  trial.set_qos(r.qos);
  for (const std::string& p : r.properties) {
    const size_t equals = p.find('=');
    if (equals == std::string::npos) {
      std::cerr << printable(p) << ": not a property. Hint: NAME=VALUE\n";
      return wrong_configuration;
    }
    (*trial.mutable_properties())[p.substr(0, equals)] = p.substr(equals + 1);
  }
  if (!r.keys.empty() && !set_rule_keys(r.keys, *trial.mutable_rule())) return wrong_configuration;
  const auto reply = ask(c, "POST", "/api/v1/rules/test", api::to_request_json(trial));
  api::RuleEffects effects;
  if (!understood(reply, effects)) return failed;
  std::cout << (c.json ? reply->body : effects_text(effects));
  return ok;
}

int test_one_connector(const node_command& c, const rule_command& r) {
  const auto reply = ask(c, "POST", "/api/v1/connectors/" + api::percent_encode(r.id) + "/test");
  api::ConnectorTest result;
  if (!understood(reply, result)) return failed;
  if (c.json)
    std::cout << reply->body;
  else if (result.ok())
    std::cout << "ok\n";
  else
    std::cerr << printable(result.error()) << '\n';
  return result.ok() ? ok : failed;
}

}  // namespace

void add_rule_commands(command_line& c) {
  const auto r = std::make_shared<rule_command>();
  const auto add = [&](CLI::App& below, const char* name, const char* help,
                       int (*run)(const node_command&, const rule_command&)) -> CLI::App& {
    return c.ask(below, name, help, [r, run](const node_command& n) { return run(n, *r); });
  };
  CLI::App& rules =
      add(c.top(), "rules",
          "list, create, change, pause, test and remove rules; without a command, list them",
          list_all_rules);
  CLI::App& list =
      add(rules, "list", "list the rules with their state, lag and last error", list_all_rules);
  for (CLI::App* command : {&rules, &list})
    command->add_flag("--this-node", r->this_node,
                      "show this node's counters instead of the cluster's totals");
  const auto of_one = [&](const char* name, const char* help, auto run) -> CLI::App& {
    CLI::App& command = add(rules, name, help, run);
    command.add_option("ID", r->id, "the ID of the rule")->required();
    return command;
  };
  of_one("show", "print the definition of a rule, as JSON", show_rule);
  constexpr const char* keys_help =
      "KEY=VALUE with a key of a rule in the configuration file; repeat a key for each entry of a "
      "list; KEY= removes a key";
  of_one("create", "create a rule on all nodes", write_rule<true>)
      .add_option("KEY", r->keys, keys_help)
      ->required();
  of_one("change", "change keys of a rule that was created this way or through the API",
         write_rule<false>)
      .add_option("KEY", r->keys, keys_help)
      ->required();
  of_one("pause", "pause a rule; its messages wait in the spool or in the backend", pause_rule);
  of_one("resume", "resume a paused rule", resume_rule);
  of_one("skip", "make a dead letter of the oldest message that keeps failing on this node",
         skip_failing_message);
  of_one("remove", "remove a rule; it still sends what is in its spool", remove_rule);
  CLI::App& test =
      add(rules, "test", "show what the rules would do with a message; sends nothing", test_rules);
  test.add_option("KEY", r->keys, "KEY=VALUE: tests this rule instead of the active ones");
  test.add_option("--topic", r->topic,
                  "a client publishes the message to this topic, here or on a bridged broker");
  test.add_option("--queue", r->queue, "a backend puts the message into this queue");
  test.add_option("--payload", r->payload, "the payload");
  test.add_option("--client-id", r->client_id, "the publisher's client ID");
  test.add_option("--qos", r->qos, "0, 1 or 2 (default 1)")->check(CLI::Range(0, 2));
  test.add_option("--property", r->properties, "NAME=VALUE; may be given several times")
      ->allow_extra_args(false)
      ->take_all();
  add(rules, "test-connector",
      "connect to a connector's server and log in; the exit code is 1 if that fails",
      test_one_connector)
      .add_option("NAME", r->id, "the name of the connector")
      ->required();
}

}  // namespace dunlin::commands
