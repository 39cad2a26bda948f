// dunlin shares: shared subscriptions.
#include <algorithm>
#include <iostream>
#include <memory>

#include "broker/cli/command_line.hpp"

namespace dunlin::commands {
namespace {

struct share_command {
  std::string name, filter;
  uint32_t most = 1000;
};

std::string share_path(const share_command& s) {
  return "/api/v1/shares/" + api::percent_encode(s.name);
}

std::string shares_text(const api::Shares& all) {
  if (all.shares().empty()) return "there are no shared subscriptions\n";
  std::vector<row> rows{{"name", "filter", "queued", "size", "held", "connected", "offline",
                         "dropped", "strategy", "declared"}};
  for (const api::Share& s : all.shares())
    rows.push_back({printable(s.name()), printable(s.filter()), number(s.queued_messages()),
                    bytes(s.queued_bytes()), number(s.held_messages()),
                    number(s.connected_members()), number(s.offline_members()), number(s.dropped()),
                    s.strategy(), s.declared() ? "yes" : "no"});
  return table(rows);
}

std::string share_members_text(const api::Shares& all) {
  std::vector<row> rows{
      {"member", "filter", "state", "session", "QoS", "held", "in flight", "node"}};
  double unlisted = 0;
  for (const api::Share& s : all.shares()) {
    unlisted += s.connected_members() + s.offline_members() - s.members_size();
    for (const api::ShareMember& m : s.members())
      rows.push_back({printable(m.client_id()), printable(s.filter()),
                      m.connected() ? "connected" : "offline",
                      m.persistent() ? "persistent" : "clean", std::to_string(m.qos()),
                      number(m.held_messages()), number(m.in_flight()),
                      m.node().empty() ? "-" : printable(m.node())});
  }
  if (rows.size() == 1) return "there are no members\n";
  return table(rows) + (unlisted > 0 ? "and " + number(unlisted) + " more\n" : "");
}

int print_shares(const node_command& c, const std::string& path, uint32_t most, bool with_members) {
  constexpr uint32_t page_max = 1000;
  api::Shares all;
  do {
    const uint32_t left = most - static_cast<uint32_t>(all.shares_size());
    api::Shares page;
    if (!understood(ask(c, "GET",
                        path + "?max=" + std::to_string(std::min(left, page_max)) +
                            "&from=" + api::percent_encode(all.next())),
                    page))
      return failed;
    all.mutable_shares()->MergeFrom(page.shares());
    all.mutable_not_heard()->Swap(page.mutable_not_heard());
    all.set_next(page.next());
  } while (!all.next().empty() && static_cast<uint32_t>(all.shares_size()) < most);
  if (c.json)
    std::cout << api::to_json(all);
  else
    std::cout << shares_text(all) << (with_members ? '\n' + share_members_text(all) : "");
  for (const std::string& node : all.not_heard())
    std::cerr << "node " << printable(node)
              << " did not respond: what its members hold may be missing\n";
  if (!all.next().empty() && !c.json)
    std::cerr << "there are more than " << most << " shared subscriptions. Hint: --max\n";
  return ok;
}

int remove_share(const node_command& c, const share_command& s) {
  const auto reply = ask(c, "DELETE", share_path(s) + "?filter=" + api::percent_encode(s.filter));
  api::RemovedShare removed;
  if (!understood(reply, removed)) return failed;
  std::cout << (c.json ? reply->body
                       : "deleted " + number(removed.messages()) + " messages, and ended " +
                             number(removed.sessions()) + " sessions\n");
  return ok;
}

}  // namespace

void add_share_commands(command_line& c) {
  const auto s = std::make_shared<share_command>();
  CLI::App& shares = c.group("shares", "list, show or remove shared subscriptions");
  CLI::App& list = c.ask(
      shares, "list", "list the shared subscriptions, and how many messages wait in each",
      [s](const node_command& n) { return print_shares(n, "/api/v1/shares", s->most, false); });
  CLI::App& show_one =
      c.ask(shares, "show", "show the filters of a group, and what each member holds",
            [s](const node_command& n) { return print_shares(n, share_path(*s), s->most, true); });
  CLI::App& remove = c.ask(shares, "remove",
                           "delete the messages of a shared subscription, and end its offline "
                           "members' sessions, with their other subscriptions and messages",
                           [s](const node_command& n) { return remove_share(n, *s); });
  for (CLI::App* command : {&show_one, &remove})
    command->add_option("NAME", s->name, "the name of the group, which follows $share/")
        ->required();
  for (CLI::App* command : {&list, &show_one})
    command->add_option("--max", s->most, "how many filters to list (default 1000)")
        ->check(CLI::PositiveNumber);
  remove.add_option("--filter", s->filter, "the topic filter, without $share/NAME/")->required();
}

}  // namespace dunlin::commands
