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
#include "broker/session/topic_rules.hpp"

namespace dunlin::commands {
namespace {

struct question {
  std::string user, client, act, topic, role;
  bool retain = false;
  uint32_t qos = 0;
};

struct answer {
  bool allowed;
  std::string why;
};

// As the node decides: about the topic behind topics.rewrite and $delayed/SECONDS/.
answer about_topic(const settings& s, const access::rights& r, const question& q) {
  const core::topic_user who{q.client, q.user};
  std::string_view topic = q.topic;
  std::string buffer;
  uint32_t delay_s = 0;
  const bool publish = q.act == "publish";
  if (topic.empty() || (publish ? !mqtt::valid_topic_name(topic) || topic.starts_with("$SYS/")
                                : !mqtt::valid_topic_filter(topic)))
    return {false, "no client can " + q.act + " to that"};
  if (publish ? is_error(change_topic(s, who, topic, delay_s))
              : !change_filter(s, who, topic, buffer))
    return {false, "a limit, or what topics.rewrite makes of the topic"};
  const auto d = publish ? r.may_publish(topic, static_cast<uint8_t>(q.qos), q.retain)
                         : r.may_subscribe(topic);
  return {d.allowed, "role " + r.role().name() + ": " + explain(d)};
}

std::string role_name(const settings& s, const question& q) {
  return q.role.empty() ? std::string(s.roles->role_of(q.user)) : q.role;
}

access::role_ptr role_of(const settings& s, const question& q) {
  if (s.product && access::parse_product_login(q.user)) return s.product->role();
  return s.roles ? s.roles->find(role_name(s, q)) : nullptr;
}

answer decide(const settings& s, const question& q) {
  const access::role_ptr role = role_of(s, q);
  if (!role && !s.roles) return {true, "there are no access.roles, so everybody may do everything"};
  if (!role) return {false, "there is no role " + role_name(s, q)};
  const core::topic_user who{q.client, q.user};
  if (!q.client.empty() && !role->may_use_id(who))
    return {false, "role " + role->name() + ": the client ID does not belong to the user"};
  if (q.act == "connect") return {true, "role " + role->name()};
  return about_topic(s, access::rights(role, who), q);
}

int test_access(const loaded_config& c, const question& q, bool json) {
  const settings s = to_settings(c.values);
  const answer a = decide(s, q);
  if (json)
    std::cout << json_object().flag("allowed", a.allowed).text("reason", a.why).line();
  else
    std::cout << (a.allowed ? "allowed: " : "refused: ") << printable(a.why) << '\n';
  if (const auto form = access::parse_product_login(q.user); form && s.product) {
    if (form->mode == "Token") std::cerr << "such a client may do only what its tokens allow\n";
  } else if (s.roles && q.role.empty() && !q.user.empty() && !(s.users && s.users->has(q.user))) {
    std::cerr
        << "access.users does not have this user, so its role is assumed. Hint: `dunlin users "
           "list` shows the roles of other users, and --role takes one\n";
  }
  if (!a.allowed && s.roles && !s.roles->enforced())
    std::cerr << "access.enforce is off: the node allows it, and only counts and logs it\n";
  return a.allowed ? ok : failed;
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
                   "print a token that allows clients of the product to use some "
                   "topics (docs/security/access-control.md)",
                   [t, &c](const loaded_config& l) { return print_token(l, *t, c.json()); });
  c.with_json(command);
  command.add_option("key", t->key, "the ID of a key of product.keys, which signs it")->required();
  command.add_option("filters", t->filters, "topic filters")->required();
  command.add_option("--actions", t->actions, "R (subscribe), W (publish) or RW (default)")
      ->check(CLI::IsMember({"R", "W", "RW"}));
  command.add_option("--seconds", t->seconds, "how long it is good (default: 3600)")
      ->check(CLI::Range(access::token_seconds_min, access::token_seconds_max));
}

}  // namespace

void add_access_commands(command_line& c) {
  const auto q = std::make_shared<question>();
  CLI::App& access = c.group("access", "find out who may do what");
  CLI::App& test = c.configured(
      access, "test",
      "say whether the configuration allows a client something, and which right decides; the exit "
      "code is 1 when it does not",
      [q, &c](const loaded_config& l) { return test_access(l, *q, c.json()); });
  c.with_json(test);
  test.add_option("user", q->user, "the user name; '' for a client without one")->required();
  test.add_option("client", q->client, "the client ID; '' for one that the node makes")->required();
  test.add_option("act", q->act, "connect, publish or subscribe")
      ->required()
      ->check(CLI::IsMember({"connect", "publish", "subscribe"}));
  test.add_option("topic", q->topic, "the topic, or the filter of a subscription");
  test.add_option("--role", q->role, "of a user who is not in access.users");
  test.add_flag("--retain", q->retain, "publish a retained message");
  test.add_option("--qos", q->qos, "of the message")->check(CLI::Range(0, 2));
  add_token_command(c, access);
  add_catalog_commands(c);
}

}  // namespace dunlin::commands
