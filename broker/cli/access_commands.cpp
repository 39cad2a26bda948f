// dunlin access test, token.
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "base/wall_clock.hpp"
#include "broker/access/tokens.hpp"
#include "broker/cli/catalog_commands.hpp"
#include "broker/cli/command_line.hpp"
#include "broker/cli/json_object.hpp"
#include "broker/cli/text.hpp"
#include "broker/config/to_settings.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/dry_run/access_decision.hpp"

namespace dunlin::commands {
namespace {

struct question {
  std::string user, client, act, topic, role;
  bool retain = false;
  bool offline = false;
  uint32_t qos = 0;
};

api::AccessDecision by_configuration(const loaded_config& c, const question& q) {
  api::AccessQuestion asked;
  asked.set_user_name(q.user);
  asked.set_client_id(q.client);
  asked.set_action(q.act);
  asked.set_topic(q.topic);
  asked.set_role(q.role);
  asked.set_qos(q.qos);
  asked.set_retain(q.retain);
  return decide_access(asked, to_settings(c.values), nullptr).value_or(api::AccessDecision());
}

absl::StatusOr<api::AccessDecision> by_node(command_line& c, const question& q) {
  const auto node = c.find_node(false);
  if (!node.ok()) return node.status();
  const auto reply = try_to_ask(
      *node, "GET",
      "/api/v1/access?userName=" + api::percent_encode(q.user) +
          "&clientId=" + api::percent_encode(q.client) + "&action=" + q.act +
          "&topic=" + api::percent_encode(q.topic) + "&role=" + api::percent_encode(q.role) +
          "&qos=" + std::to_string(q.qos) + "&retain=" + (q.retain ? "true" : "false"));
  if (!reply.ok()) return reply.status();
  if (api::AccessDecision d; reply->status == 200 && !api::from_answer(reply->body, d)) return d;
  api::Error e;
  return absl::UnavailableError(api::from_answer(reply->body, e)
                                    ? "the node responded with " + std::to_string(reply->status)
                                    : e.error());
}

int report_access(const api::AccessDecision& d, const question& q, bool from_node, bool json) {
  if (json)
    std::cout << json_object()
                     .flag("allowed", d.allowed())
                     .text("reason", d.reason())
                     .text("source", d.source())
                     .flag("fromNode", from_node)
                     .line();
  else
    std::cout << (d.allowed() ? "allowed: " : "refused: ") << printable(d.reason()) << '\n';
  const auto form = access::parse_product_login(q.user);
  if (d.source() == "product" && form && form->mode == "Token")
    std::cerr << "such a client may do only what its tokens allow\n";
  if (d.source() == "assumed")
    std::cerr << (from_node ? "neither access.users nor the catalog has this user, so its role is "
                              "assumed. Hint: --role takes the role from its token or the "
                              "authentication service\n"
                            : "access.users does not have this user, so its role is assumed. Hint: "
                              "`dunlin users list` shows the roles of other users, and --role "
                              "takes one\n");
  if (d.with_external_grants()) std::cerr << "note: this includes the user's external grants\n";
  if (d.not_for_tokens()) std::cerr << tokens_unaffected_note;
  if (!d.allowed() && !d.enforced())
    std::cerr << "access.enforce is off: the node allows it, and only counts and logs it\n";
  return d.allowed() ? ok : failed;
}

// The configuration answers where no node does, unless --url has named one.
int test_access(command_line& c, const question& q) {
  if (c.names_node()) {
    const auto d = by_node(c, q);
    if (d.ok()) return report_access(*d, q, true, c.json());
    std::cerr << printable(std::string(d.status().message())) << '\n';
    return wrong_configuration;  // `failed` would say that the operation is refused
  }
  const auto loaded = c.load();
  if (!loaded.ok()) {
    std::cerr << std::string(loaded.status().message()) << '\n';
    return wrong_configuration;
  }
  const api::AccessDecision own = by_configuration(*loaded, q);
  if (q.offline) return report_access(own, q, false, c.json());
  const auto d = by_node(c, q);
  if (!d.ok()) {
    std::cerr << "note: this is the result of the configuration alone, without the catalog: "
              << printable(std::string(d.status().message())) << '\n';
    return report_access(own, q, false, c.json());
  }
  if (d->source() != "catalog" && !d->with_external_grants() && d->allowed() != own.allowed())
    std::cerr
        << "note: the configuration gives the opposite result, so the node runs with a different "
           "configuration. Hint: `dunlin reload` applies this one, and --offline tests it\n";
  return report_access(*d, q, true, c.json());
}

struct token_request {
  std::string key, actions = "RW";
  std::vector<std::string> filters;
  uint64_t seconds = 3600;
};

int print_token(const loaded_config& c, const token_request& t, bool json) {
  const auto product = to_settings(c.values).product;
  if (!product || !product->has(t.key)) {
    std::cerr << "there is no key " << printable(t.key) << ". Hint: keys are in product.keys\n";
    return wrong_configuration;
  }
  for (const auto& filter : t.filters)
    if (!mqtt::valid_topic_filter(filter)) {
      std::cerr << '"' << printable(filter) << "\" is not a topic filter\n";
      return wrong_configuration;
    }
  for (const auto& filter : t.filters)
    if (!access::rights(product->role(), {}).may_subscribe(filter).allowed)
      std::cerr << "warning: \"" << printable(filter)
                << "\" reaches beyond product.topics; the token allows nothing there\n";
  const access::token made{.publish = t.actions != "R",
                           .subscribe = t.actions != "W",
                           .end_s = wall_clock_ms() / 1000 + t.seconds,
                           .filters = t.filters};
  const std::string text = access::make_token(made, product->secret_of(t.key));
  std::cout << (json ? json_object().text("token", text).count("untilMs", made.end_s * 1000).line()
                     : text + '\n');
  return ok;
}

void add_token_command(command_line& c, CLI::App& access) {
  const auto t = std::make_shared<token_request>();
  CLI::App& command =
      c.configured(access, "token",
                   "print a token that grants Alibaba Cloud compatible clients access to topics "
                   "(docs/develop/alibaba-cloud.md)",
                   [t, &c](const loaded_config& l) { return print_token(l, *t, c.json()); });
  c.with_json(command);
  command.add_option("key", t->key, "the ID of the key in product.keys that signs the token")
      ->required();
  command.add_option("filters", t->filters, "topic filters")->required();
  command.add_option("--actions", t->actions, "R (subscribe), W (publish) or RW (default)")
      ->check(CLI::IsMember({"R", "W", "RW"}));
  command.add_option("--seconds", t->seconds, "the token's lifetime (default: 3600)")
      ->check(CLI::Range(access::token_seconds_min, access::token_seconds_max));
}

}  // namespace

void add_access_commands(command_line& c) {
  const auto q = std::make_shared<question>();
  CLI::App& access = c.group("access", "check the permissions of clients");
  CLI::App& test =
      c.add(access, "test",
            "check whether a client is allowed an operation, and which ACL rule decides; uses the "
            "running node, or else the configuration; the exit code is 1 if it is denied",
            [q, &c] { return test_access(c, *q); });
  c.add_source(test);
  c.add_node(test);
  test.add_flag("--offline", q->offline, "evaluate the configuration without contacting a node")
      ->excludes("--url");
  c.with_json(test);
  test.add_option("user", q->user, "the user name; '' for a client without one")->required();
  test.add_option("client", q->client, "the client ID; '' for one that the node assigns")
      ->required();
  test.add_option("act", q->act, "the operation: connect, publish or subscribe")
      ->required()
      ->check(CLI::IsMember({"connect", "publish", "subscribe"}));
  test.add_option("topic", q->topic, "the topic, or the filter of a subscription");
  test.add_option("--role", q->role, "overrides the user's role, as a token's role claim does");
  test.add_flag("--retain", q->retain, "publish a retained message");
  test.add_option("--qos", q->qos, "the QoS of the message")->check(CLI::Range(0, 2));
  add_token_command(c, access);
  add_catalog_commands(c);
}

}  // namespace dunlin::commands
