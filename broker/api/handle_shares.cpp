// Shared subscriptions: what waits in them, what their members hold, and their removal.
#include <algorithm>
#include <atomic>
#include <set>
#include <utility>

#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/api/share_directory.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::api {
namespace {

response shares_unavailable(const absl::Status& s) {
  return error_response(503, std::string(s.message()), "try again");
}

response no_such_share(const share_query& q) {
  const std::string what = q.filter.empty() ? q.name : mqtt::shared_filter{q.name, q.filter}.text();
  return error_response(404, "there is no shared subscription \"" + what + '"',
                        "`dunlin shares list` lists them");
}

// A name with a slash would select the filters of another group.
bool is_group_name(const std::string& name) { return name.find('/') == std::string::npos; }

void send_shares(const std::shared_ptr<const node_provider>& p, const request& r, share_query q,
                 const respond& done) {
  q.after = r.text("from");
  q.most = r.number("max");
  const bool must_exist = !q.name.empty() && q.after.empty() && !r.from_node;
  if (!is_group_name(q.name)) return done(no_such_share(q));
  find_shares(p, q, r.from_node ? share_scope::node : share_scope::cluster,
              [q, must_exist, done](const absl::StatusOr<Shares>& all) {
                if (!all.ok()) return done(shares_unavailable(all.status()));
                done(must_exist && all->shares().empty() ? no_such_share(q) : json_response(*all));
              });
}

void list_shares(const std::shared_ptr<const node_provider>& p, const request& r,
                 const respond& done) {
  send_shares(p, r, {}, done);
}

void show_share(const std::shared_ptr<const node_provider>& p, const request& r,
                const respond& done) {
  send_shares(p, r,
              {.name = r.parameters.at("name"), .filter = r.text("filter"), .with_members = true},
              done);
}

// Sessions end in the background, so this looks at the group until it is gone.
struct share_removal : std::enable_shared_from_this<share_removal> {
  static constexpr uint64_t timeout_ms = 8000;
  static constexpr std::chrono::milliseconds look_interval{50};

  void look() {
    find_shares(
        p, what, share_scope::cluster,
        [me = shared_from_this()](const absl::StatusOr<Shares>& all) {
          if (!all.ok()) return me->done(shares_unavailable(all.status()));
          // Without a database, only that node knows its members.
          if (!me->p->database && !all->not_heard().empty())
            return me->done(error_response(503, "node " + all->not_heard(0) + " did not respond",
                                           "try again when all nodes are up"));
          if (!all->shares().empty()) return me->remove(all->shares(0));
          me->has_begun ? me->finish() : me->done(no_such_share(me->what));
        });
  }

  void finish() const {
    if (!p->shares->when_stored) return done(json_response(result));
    p->shares->when_stored([done = done, removed = json_response(result)](bool is_stored) {
      done(is_stored ? removed
                     : error_response(504, "the disk has not confirmed the removal",
                                      "the group can return after a crash; see `dunlin status`"));
    });
  }

  void remove(const Share& s) {
    if (s.declared())
      return done(error_response(409, "the configuration declares this shared subscription",
                                 "remove the filter from topics.shared_groups on all nodes"));
    // A withheld member counts as offline, but the removal would end its live session.
    if (s.connected_members() > 0 || std::ranges::any_of(s.members(), &ShareMember::connected))
      return done(error_response(409, "the shared subscription has connected members",
                                 "stop them first; `dunlin shares show` lists them"));
    const bool is_first = !std::exchange(has_begun, true);
    if (is_first) {
      result.set_messages(s.queued_messages() + s.held_messages());
      until_ms = p->monotonic_ms() + timeout_ms;
      if (p->shares->release_queue) p->shares->release_queue(s);
    } else if (p->monotonic_ms() >= until_ms) {
      return done(error_response(503, "the removal has not finished", "repeat the request"));
    }
    const auto look_again = [me = shared_from_this()] { me->look(); };
    std::vector<const ShareMember*> members;
    for (const ShareMember& m : s.members())
      if (ended.insert(m.client_id()).second) members.push_back(&m);
    result.set_sessions(static_cast<double>(ended.size()));
    if (members.empty()) return is_first ? look_again() : p->after(look_interval, look_again);
    const auto due = std::make_shared<std::atomic<size_t>>(members.size());
    for (const ShareMember* m : members)
      end_session(*m, [due, look_again] {
        if (--*due == 0) look_again();
      });
  }

  void end_session(const ShareMember& m, const std::function<void()>& then) const {
    if (m.node().empty() || m.node() == p->node().name || !p->ask_node)
      return p->shares->end_session(m.client_id(), [then](bool) { then(); });
    const std::string path = "/api/v1/clients/" + percent_encode(m.client_id()) + "/session";
    p->ask_node(m.node(), {.method = "DELETE", .path = path}, [then](const response&) { then(); });
  }

  std::shared_ptr<const node_provider> p;
  share_query what;
  respond done;
  bool has_begun = false;
  uint64_t until_ms = 0;
  std::set<std::string> ended;
  RemovedShare result;
};

void remove_share(const std::shared_ptr<const node_provider>& p, const request& r,
                  const respond& done) {
  const auto removal = std::make_shared<share_removal>();
  removal->p = p;
  removal->what = {
      .name = r.parameters.at("name"), .filter = r.text("filter"), .with_members = true};
  removal->done = done;
  const std::string& name = removal->what.name;
  if (name.empty() || !is_group_name(name)) return done(no_such_share(removal->what));
  removal->look();
}

}  // namespace

void add_shares(router& r, const std::shared_ptr<const node_provider>& p) {
  r.add("GET", "/api/v1/shares", right::read, with(p, list_shares))
      .describe<Shares>("The shared subscriptions of the cluster.")
      .query({param::page_size(), param::cursor()});
  r.add("GET", "/api/v1/shares/{name}", right::read, with(p, show_share))
      .describe<Shares>("The filters of one group, and what each member holds.")
      .query({param::text("filter").about("Only this topic filter."), param::page_size(),
              param::cursor()});
  r.add("DELETE", "/api/v1/shares/{name}", right::operate, with(p, remove_share))
      .describe<RemovedShare>(
          "Deletes the messages of a shared subscription, and ends its members' sessions, with "
          "their other subscriptions and messages. "
          "409 while it is declared or has a connected member.")
      .query({param::required_text("filter", mqtt::valid_topic_filter, "is not a topic filter")
                  .about("The topic filter, without $share/NAME/.")});
}

}  // namespace dunlin::api
