// Shared subscriptions: what waits in them, what their members hold, and their removal.
#include <algorithm>
#include <set>
#include <utility>

#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/api/share_directory.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::api {
namespace {

failure no_such_share(const share_query& q) {
  const std::string what = q.filter.empty() ? q.name : mqtt::shared_filter{q.name, q.filter}.text();
  return error_response(404, "there is no shared subscription \"" + what + '"',
                        "`dunlin shares list` lists them");
}

// A name with a slash would select the filters of another group.
bool is_group_name(const std::string& name) { return name.find('/') == std::string::npos; }

task<Shares> page_of_shares(provider& p, request r, share_query q) {
  q.after = r.text("from");
  q.most = r.number("max");
  if (!is_group_name(q.name)) co_return no_such_share(q);
  Shares all = co_await find_shares(p, q, r.from_node ? share_scope::node : share_scope::cluster);
  const bool must_exist = !q.name.empty() && q.after.empty() && !r.from_node;
  if (must_exist && all.shares().empty()) co_return no_such_share(q);
  co_return all;
}

task<Shares> list_shares(provider& p, request r) { return page_of_shares(p, std::move(r), {}); }

share_query one_share(const request& r) {
  return {.name = r.parameters.at("name"), .filter = r.text("filter"), .with_members = true};
}

task<Shares> show_share(provider& p, request r) {
  share_query q = one_share(r);
  return page_of_shares(p, std::move(r), std::move(q));
}

// Nothing if there is no such shared subscription. Fails if it must not be removed.
task<std::optional<Share>> find_removable(provider& p, share_query what) {
  const Shares all = co_await find_shares(p, std::move(what), share_scope::cluster);
  // Without a database, only that node knows its members.
  if (!p.database && !all.not_heard().empty())
    co_return error_response(503, "node " + all.not_heard(0) + " did not respond",
                             "try again when all nodes are up");
  if (all.shares().empty()) co_return std::nullopt;
  const Share& s = all.shares(0);
  if (s.declared())
    co_return error_response(409, "the configuration declares this shared subscription",
                             "remove the filter from topics.shared_groups on all nodes");
  // A withheld member counts as offline, but the removal would end its live session.
  if (s.connected_members() > 0 || std::ranges::any_of(s.members(), &ShareMember::connected))
    co_return error_response(409, "the shared subscription has connected members",
                             "stop them first; `dunlin shares show` lists them");
  co_return s;
}

// Whether it has worked shows in the next look at the group.
task<> end_member_session(provider& p, std::string node, std::string client_id) {
  const std::string path = "/api/v1/clients/" + percent_encode(client_id) + "/session";
  if (node.empty() || node == p.name() || !p.cluster)
    std::ignore = co_await attempt(p.clients->end_session(client_id));
  else
    co_await p.cluster->ask(node, {.method = "DELETE", .path = path});
}

// Sessions end in the background, so this looks at the group until it is gone.
task<RemovedShare> remove_share(provider& p, request r) {
  constexpr std::chrono::milliseconds look_interval{50};
  const share_query what = one_share(r);
  if (what.name.empty() || !is_group_name(what.name)) co_return no_such_share(what);
  std::optional<Share> share = co_await find_removable(p, what);
  if (!share) co_return no_such_share(what);
  RemovedShare removed;
  removed.set_messages(share->queued_messages() + share->held_messages());
  const deadline end(p, std::chrono::seconds(8));
  if (p.database)
    p.database->release_queue(*share);
  else
    p.topics->release_queue(*share);
  std::set<std::string> ended;
  for (bool is_first = true; share; is_first = false) {
    if (end.left().count() == 0)
      co_return error_response(503, "the removal has not finished", "repeat the request");
    std::vector<task<>> endings;
    for (const ShareMember& m : share->members())
      if (ended.insert(m.client_id()).second)
        endings.push_back(end_member_session(p, m.node(), m.client_id()));
    if (endings.empty() && !is_first) co_await sleep_for(p, look_interval);
    co_await when_all(std::move(endings));
    share = co_await find_removable(p, what);
  }
  if (!co_await or_empty(with_timeout(p, commit_timeout, p.topics->await_disk())))
    co_return error_response(504, "the disk has not confirmed the removal",
                             "the group can return after a crash; see `dunlin status`");
  removed.set_sessions(static_cast<double>(ended.size()));
  co_return removed;
}

}  // namespace

void add_shares(router& r, provider& p) {
  r.add("GET", "/api/v1/shares", right::read, with(p, list_shares))
      .describe("The shared subscriptions of the cluster.")
      .query({param::page_size(), param::cursor()});
  r.add("GET", "/api/v1/shares/{name}", right::read, with(p, show_share))
      .describe("The filters of one group, and what each member holds.")
      .query({param::text("filter").about("Only this topic filter."), param::page_size(),
              param::cursor()});
  r.add("DELETE", "/api/v1/shares/{name}", right::operate, with(p, remove_share))
      .describe(
          "Deletes the messages of a shared subscription, and ends its members' sessions, with "
          "their other subscriptions and messages. "
          "409 while it is declared or has a connected member.")
      .query({param::required_text("filter", mqtt::valid_topic_filter, "is not a topic filter")
                  .about("The topic filter, without $share/NAME/.")});
}

}  // namespace dunlin::api
