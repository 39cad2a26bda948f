// dunlin users show, grant, revoke.
#include <iostream>
#include <memory>

#include "broker/cli/catalog_commands.hpp"

namespace dunlin::commands {
namespace {

struct grant_arguments {
  std::string user, filter, allow, deny;
  bool of_denial = false;

  std::string user_path() const { return "/api/v1/users/" + api::percent_encode(user); }
};

std::string acl_text(const catalog::Right& r) {
  const std::string& act = r.deny().empty() ? r.allow() : r.deny();
  return (r.deny().empty() ? "allow " : "deny ") + printable(act.empty() ? "all" : act) + "  " +
         printable(r.filter());
}

// For a name that no catalog user has. Empty also if the node has no access.external_grants.
catalog::Grants external_grants_of(const node_command& c, const grant_arguments& a) {
  catalog::Grants all;
  const auto reply = try_to_ask(c, "GET", a.user_path() + "/grants");
  if (reply.ok() && reply->status == 200) api::from_answer(reply->body, all);
  return all;
}

int show_external_user(const node_command& c, const std::string& name, const catalog::Grants& all) {
  if (c.json) {
    catalog::User u;
    u.set_name(name);
    *u.mutable_grants() = all.grants();
    std::cout << api::to_json(u);
    return ok;
  }
  std::cout << "name       " << printable(name) << "\nlogin      external\n";
  for (const catalog::Right& r : all.grants()) std::cout << "grant      " << acl_text(r) << '\n';
  return ok;
}

// Never with the password or its hash.
int show_user(const node_command& c, const grant_arguments& a) {
  const auto reply = ask(c, "GET", a.user_path());
  if (reply && reply->status == 404)
    if (const catalog::Grants all = external_grants_of(c, a); all.grants_size() > 0)
      return show_external_user(c, a.user, all);
  catalog::User u;
  if (!understood(reply, u)) return failed;
  const bool is_hashed = !u.hash().empty();
  u.clear_secret();
  u.clear_hash();
  if (c.json) {
    std::cout << api::to_json(u);
    return ok;
  }
  std::cout << "name       " << printable(u.name()) << "\npassword   "
            << (is_hashed ? "stored as a hash" : "stored as plain text") << '\n';
  if (u.topics().empty() && u.sign_mode().empty())
    std::cout << "role       " << printable(u.role().empty() ? "default" : u.role()) << '\n';
  else
    std::cout << "client ID  " << (u.any_client_id() ? "any" : "own") << '\n';
  for (const catalog::Right& r : u.topics()) std::cout << "topic      " << acl_text(r) << '\n';
  for (const catalog::Right& r : u.grants()) std::cout << "grant      " << acl_text(r) << '\n';
  return ok;
}

void warn_if_tokens_are_unaffected(const node_command& c, const std::string& name) {
  const auto reply =
      try_to_ask(c, "GET", "/api/v1/access?action=connect&userName=" + api::percent_encode(name));
  api::AccessDecision d;
  if (reply.ok() && reply->status == 200 && !api::from_answer(reply->body, d) && d.not_for_tokens())
    std::cerr << tokens_unaffected_note;
}

int grant_to_user(const node_command& c, const grant_arguments& a) {
  catalog::Right r;
  r.set_filter(a.filter);
  r.set_allow(a.allow);
  r.set_deny(a.deny);
  const auto reply = ask(c, "POST", a.user_path() + "/grants", api::to_request_json(r));
  catalog::Right told;
  if (!understood(reply, told, 201)) return failed;
  std::cout << (c.json ? reply->body : "granted: " + acl_text(told) + '\n');
  warn_if_tokens_are_unaffected(c, a.user);
  return ok;
}

int revoke_from_user(const node_command& c, const grant_arguments& a) {
  const std::string query =
      "?filter=" + api::percent_encode(a.filter) + (a.of_denial ? "&deny=true" : "");
  api::Done done;
  if (!understood(ask(c, "DELETE", a.user_path() + "/grants" + query), done)) return failed;
  return report_done(c, "revoked");
}

}  // namespace

void add_grant_commands(command_line& c, CLI::App& users) {
  const auto a = std::make_shared<grant_arguments>();
  CLI::App& show =
      c.ask(users, "show", "show a user's role, topics and grants, without its password",
            [a](const node_command& n) { return show_user(n, *a); });
  CLI::App& grant = c.ask(users, "grant", "add one ACL rule to a user; its clients stay connected",
                          [a](const node_command& n) { return grant_to_user(n, *a); });
  CLI::App& revoke = c.ask(users, "revoke", "remove one grant of a user",
                           [a](const node_command& n) { return revoke_from_user(n, *a); });
  for (CLI::App* command : {&show, &grant, &revoke})
    command->add_option("name", a->user, "the user name")->required();
  for (CLI::App* command : {&grant, &revoke})
    command->add_option("filter", a->filter, "the topic filter")->required();
  const CLI::IsMember is_act({"all", "publish", "subscribe"});
  grant.add_option("--allow", a->allow, "what to allow: all (the default), publish or subscribe")
      ->check(is_act);
  grant.add_option("--deny", a->deny, "what to deny instead: all, publish or subscribe")
      ->check(is_act)
      ->excludes("--allow");
  revoke.add_flag("--deny", a->of_denial, "remove the deny grant instead of the allow grant");
}

}  // namespace dunlin::commands
