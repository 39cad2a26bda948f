#include <absl/strings/escaping.h>

#include <algorithm>
#include <span>

#include "broker/access/catalog/external_grants.hpp"
#include "broker/access/catalog/former_users.hpp"
#include "broker/api/gather.hpp"
#include "broker/api/handle_catalog.hpp"
#include "broker/api/offline_clients.hpp"
#include "broker/api/routes.hpp"
#include "broker/api/user_purge.hpp"
#include "broker/commands/search.hpp"

namespace dunlin::api {
namespace {

constexpr size_t sessions_at_once_max = 100;
constexpr int no_longer_due = 304;  // the status with which the purge of a former user stops

failure invalid_cursor() {
  return error_response(400, "from must be the value of next in an earlier response");
}

// Returns why a node may have sessions that nobody would list now.
std::optional<failure> check_absent_nodes(const provider& p, const operate::cluster_facts& c) {
  // Without a database, no node lists a session while it moves.
  const auto leaving = std::ranges::find_if(c.others, &operate::member_facts::leaving);
  if (!p.database && (c.self.leaving || leaving != c.others.end()))
    return error_response(503,
                          "node " + clean(c.self.leaving ? c.self.name : leaving->name) +
                              " is leaving, and may be moving sessions of the user",
                          "repeat the purge when that node has stopped");
  if (p.configuration()->values.store().sessions() == proto::Store::MEMORY) return {};
  const auto dead = std::ranges::find_if(
      c.others, [](const auto& m) { return m.standing == "dead" && !m.expelled; });
  if (dead == c.others.end()) return {};
  return error_response(
      503, "node " + clean(dead->name) + " is dead, and may still have sessions of the user",
      p.database ? "repeat the purge in a few seconds"
                 : "repeat the purge when the node is back, or has been removed");
}

// Gives whether it has ended. Another user may have taken the client ID since it was listed.
task<bool> end_session_of(provider& p, std::string user, std::string id) {
  std::optional<operate::stored_client> stored;
  if (p.database) stored = co_await p.database->find_client(id);
  if (!stored) co_return co_await p.clients->end_user_session(id, user);
  if (stored->user != user) co_return false;
  result<> ended = co_await attempt(end_stored_session(p, id));
  if (ended) co_return true;
  if (ended.error().status == 504) ended.error().status = 503;
  co_return ended.error();
}

task<command::search_page> find_open_commands(provider& p, std::string user, std::string after) {
  const auto page = co_await callback<absl::StatusOr<command::search_page>>([&](auto& done) {
    command::search(*p.commands,
                    {.range = {.after = after, .open = true}, .user = user, .most = 100}, done);
  });
  if (absl::IsInvalidArgument(page.status())) co_return invalid_cursor();
  if (!page.ok()) co_return try_again(std::string(page.status().message()));
  co_return *page;
}

// Gives whether it was open. A conflict needs nothing: that command is never transmitted again.
task<bool> cancel_open_command(provider& p, std::string client_id, std::string id) {
  const auto outcome = co_await callback<command::result>(
      [&](auto& done) { p.commands->run({client_id, id, command::cancel{}, done}); });
  if (outcome.what == command::outcome::unknown) co_return try_again(outcome.error);
  co_return outcome.what == command::outcome::applied;
}

// The steps of one purge, and what they have done.
struct user_purge {
  task<> remove_from_catalog() {
    if (!p.catalog->items()) co_return;
    const std::string key = std::string(catalog::user_kind) + user;
    co_await change_item(p, key, [&](const catalog::store& items) -> result<catalog_change> {
      const auto found = items.find(key);
      if (!found.ok()) return disk_fault(found.status());
      report.set_removed(found->has_value());
      catalog_change change;
      absl::Status s = catalog::remove_external_permissions(items, user, change.items);
      if (*found) s.Update(add_removal(*p.catalog, items, **found, change.items));
      if (!s.ok()) return disk_fault(s);
      return change;
    });
  }

  // Only a pass that finds nothing proves that nothing is left.
  task<> end_all_sessions() {
    constexpr int passes_max = 3;
    for (int pass = 0; pass < passes_max; ++pass) {
      co_await confirm_due();
      has_found_sessions = false;
      if (p.cluster)
        if (auto absent = check_absent_nodes(p, co_await p.cluster->facts()))
          co_await fail(*absent);
      co_await end_own_sessions();
      co_await ask_other_nodes();
      if (p.database) co_await end_stored_sessions();
      if (!has_found_sessions) co_return;
    }
    co_await fail(error_response(409, "the clients of \"" + clean(user) + "\" keep reconnecting",
                                 "ban the user name (`dunlin bans add --user`) until its tokens "
                                 "have expired, and repeat the purge"));
  }

  task<> end_own_sessions() {
    for (std::optional from = operate::client_place(); from;) {
      const operate::client_page page =
          co_await p.clients->list({.from = *from, .most = sessions_at_once_max, .user = user});
      std::vector<std::string> ids;
      ids.reserve(page.items.size());
      for (const operate::client_facts& client : page.items) ids.push_back(client.client_id);
      co_await end_sessions(std::move(ids));
      from = page.next;
    }
  }

  task<> ask_other_nodes() {
    co_await confirm_due();
    const auto others = co_await gather<UserPurged>(
        p, {.method = "POST", .path = "/api/v1/users/" + percent_encode(user) + "/purge"});
    if (!others.not_heard.empty())
      co_await fail(error_response(
          503, "node " + others.not_heard.front() + " has not ended the user's sessions",
          "repeat the purge"));
    for (const auto& [node, there] : others.responses) {
      report.set_sessions(report.sessions() + there.sessions());
      has_found_sessions |= !there.next().empty();
    }
  }

  // Besides the offline sessions, this finds those that a node is releasing or has died with.
  task<> end_stored_sessions() {
    constexpr size_t page_size = 10'000;
    for (std::string after;;) {
      const std::vector<std::string> ids = co_await p.database->sessions_of(user, after, page_size);
      co_await end_sessions(ids);
      if (ids.size() < page_size) co_return;
      after = ids.back();
    }
  }

  task<> end_sessions(std::vector<std::string> ids) {
    for (size_t at = 0; at < ids.size(); at += sessions_at_once_max) {
      const auto some = std::span(ids).subspan(at, std::min(sessions_at_once_max, ids.size() - at));
      co_await confirm_due();
      has_found_sessions = true;
      const std::vector<bool> ended = co_await when_all(
          some, [&](const std::string& id) { return end_session_of(p, user, id); });
      report.set_sessions(report.sessions() + std::ranges::count(ended, true));
    }
  }

  // One page of them. Gives where the next one begins, or an empty text after the last.
  task<std::string> cancel_commands(std::string after) {
    if (!p.commands) co_return "";
    const deadline end(p, std::chrono::seconds(10));
    const failure late = try_again("the command store did not respond in time");
    const auto page =
        co_await with_timeout(p, end.left(), find_open_commands(p, user, after), late);
    co_await confirm_due();
    const auto cancel = [&](const command::Record& r) {
      return cancel_open_command(p, r.client_id(), r.id());
    };
    const std::vector<bool> were_open =
        co_await with_timeout(p, end.left(), when_all(page.records, cancel), late);
    report.set_commands(report.commands() + std::ranges::count(were_open, true));
    co_return page.next;
  }

  // Last, because it admits later users of the name.
  task<> forget_user() {
    if (!p.catalog->items()) co_return;
    const std::string key = std::string(catalog::user_kind) + user;
    co_await change_item(p, key, [&](const catalog::store& items) -> result<catalog_change> {
      catalog_change change;
      const absl::Status s = catalog::forget_former_user(items, user, change.items);
      if (!s.ok()) return disk_fault(s);
      return change;
    });
  }

  // Await it between finding something and deleting it.
  task<> confirm_due() {
    if (!former_in) co_return;
    const auto former = catalog::find_former_user(*former_in, user);
    if (!former.ok()) co_await fail(disk_fault(former.status()));
    if (former->empty()) co_await fail(failure(text_response(no_longer_due, "")));
  }

  // Without a response after each page of commands.
  task<> run_for_former_user() {
    former_in = co_await read_catalog(p);
    co_await end_all_sessions();
    std::string after;
    do after = co_await cancel_commands(after);
    while (!after.empty());
    co_await forget_user();
  }

  provider& p;
  const std::string user;
  UserPurged report = {};
  bool has_found_sessions = false;            // in the present pass
  const catalog::store* former_in = nullptr;  // null: an operator has asked for the purge
};

// The name is not empty, which would match every session: the router sees to that.
task<UserPurged> purge_user(provider& p, request r) {
  user_purge purge{p, r.parameters.at("name")};
  if (r.from_node) {  // one pass on this node, for the node that has the request
    co_await purge.end_own_sessions();
    purge.report.set_next(purge.has_found_sessions ? "again" : "");
    co_return purge.report;
  }
  if (const auto keys = p.catalog->product();
      (keys && keys->has(purge.user)) || p.catalog->is_configured_user(purge.user))
    co_return error_response(409,
                             '"' + clean(purge.user) + "\" is a user or a key of the configuration",
                             "remove it from access.users or product.keys, and reload first");
  std::string after;
  if (!absl::WebSafeBase64Unescape(r.text("from"), &after)) co_return invalid_cursor();
  if (r.text("from").empty()) {
    co_await purge.remove_from_catalog();
    co_await purge.end_all_sessions();
  }
  const std::string next = co_await purge.cancel_commands(after);
  if (next.empty()) co_await purge.forget_user();
  purge.report.set_next(absl::WebSafeBase64Escape(next));
  co_return purge.report;
}

}  // namespace

task<bool> purge_former_user(provider& p, std::string name) {
  user_purge purge{p, std::move(name)};
  const result<> purged = co_await attempt(purge.run_for_former_user());
  if (!purged && purged.error().status != no_longer_due) co_return purged.error();
  co_return purged.has_value();
}

void add_user_purge(router& r, provider& p) {
  r.add("POST", "/api/v1/users/{name}/purge", right::administer, with(p, purge_user))
      .describe("Removes a user, ends its sessions, and cancels its open commands.")
      .query({param::cursor()});
}

}  // namespace dunlin::api
