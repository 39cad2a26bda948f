// dunlin bans: list, add, remove.
#include <iostream>
#include <memory>
#include <utility>

#include "broker/cli/command_line.hpp"

namespace dunlin::commands {
namespace {

// Exactly one of client, user and address is set.
struct ban_command {
  std::string client, user, address;
  uint32_t seconds = 0;  // 0: for ever
  std::string reason, by;
};

api::Ban about(const ban_command& b) {
  api::Ban what;
  if (!b.client.empty()) what.set_client_id(b.client);
  if (!b.user.empty()) what.set_user_name(b.user);
  if (!b.address.empty()) what.set_address(b.address);
  return what;
}

// What it is about, as the API names it, and its value.
std::pair<const char*, std::string> subject(const api::Ban& b) {
  if (b.has_client_id()) return {"clientId", b.client_id()};
  if (b.has_user_name()) return {"userName", b.user_name()};
  return {"address", b.address()};
}

std::string until(double at_ms) { return at_ms <= 0 ? "permanent" : "until " + utc(at_ms); }

void print(const api::Ban& b) {
  const auto [kind, value] = subject(b);
  std::cout << kind << ' ' << printable(value) << "  " << until(b.until_ms()) << "  ("
            << b.source();
  if (!b.by().empty()) std::cout << ", by " << printable(b.by());
  std::cout << ')';
  if (!b.reason().empty()) std::cout << "  " << printable(b.reason());
  std::cout << '\n';
}

int list_bans(const node_command& c) {
  const auto reply = ask(c, "GET", "/api/v1/bans");
  api::Bans all;
  if (!understood(reply, all)) return failed;
  if (c.json) {
    std::cout << reply->body;
    return ok;
  }
  if (all.bans().empty()) std::cout << "there are no bans\n";
  for (const auto& b : all.bans()) print(b);
  return ok;
}

int add_ban(const node_command& c, const ban_command& b) {
  api::Ban what = about(b);
  what.set_duration_s(b.seconds);
  what.set_reason(b.reason);
  what.set_by(b.by);
  const auto reply = ask(c, "POST", "/api/v1/bans", api::to_request_json(what));
  api::Ban told;
  if (!understood(reply, told, 201)) return failed;
  if (c.json)
    std::cout << reply->body;
  else
    print(told);
  return ok;
}

int remove_ban(const node_command& c, const ban_command& b) {
  const auto [kind, value] = subject(about(b));
  const auto reply =
      ask(c, "DELETE", std::string("/api/v1/bans/") + kind + "/" + api::percent_encode(value));
  if (!reply) return failed;
  if (reply->status != 200) return refused(*reply);
  return report_done(c, "removed");
}

}  // namespace

void add_ban_commands(command_line& c) {
  const auto b = std::make_shared<ban_command>();
  CLI::App& bans = c.group("bans", "list, add or remove bans");
  c.ask(bans, "list", "list the active bans", list_bans);
  CLI::App& add = c.ask(
      bans, "add", "ban a client ID, a user name or an address, and disconnect matching clients",
      [b](const node_command& n) { return add_ban(n, *b); });
  CLI::App& remove = c.ask(bans, "remove", "remove a ban, so that the client may connect again",
                           [b](const node_command& n) { return remove_ban(n, *b); });
  for (CLI::App* command : {&add, &remove}) {
    auto* about = command->add_option_group("about", "one of");
    about->add_option("--client", b->client, "the client ID");
    about->add_option("--user", b->user, "the user name");
    about->add_option("--address", b->address, "an address or network, such as 203.0.113.0/24");
    about->require_option(1);
  }
  add_seconds(add, "--seconds", b->seconds,
              "how long the ban lasts, such as 3600 or 1h (default: permanent)");
  add.add_option("--reason", b->reason, "the reason, which is sent to MQTT 5 clients and logged");
  add.add_option("--by", b->by, "who created the ban");
}

}  // namespace dunlin::commands
