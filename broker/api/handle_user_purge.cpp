// Deletes a user together with its sessions and open commands.
#include <absl/strings/escaping.h>

#include <algorithm>
#include <atomic>

#include "broker/access/catalog/external_grants.hpp"
#include "broker/access/catalog/former_users.hpp"
#include "broker/api/gather.hpp"
#include "broker/api/offline_clients.hpp"
#include "broker/api/routes.hpp"
#include "broker/commands/search.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

// One request. Its steps run one after the other, on any thread, and each calls `then` unless it
// has responded with an error. The functions that wait keep the object alive.
class user_purge : public std::enable_shared_from_this<user_purge> {
 public:
  user_purge(std::shared_ptr<const provider> p, catalog_ptr c, std::string user, respond done)
      : node_(std::move(p)),
        catalog_(std::move(c)),
        user_(std::move(user)),
        path_("/api/v1/users/" + percent_encode(user_) + "/purge"),
        done_(std::move(done)) {}

  void remove_from_catalog() {
    if (!catalog_->items()) return begin_pass();
    const std::string key = "user/" + user_;
    const auto edit = [me = shared_from_this(), key](const catalog::store& items) {
      const auto found = items.find(key);
      if (!found.ok()) return catalog_change(disk_fault(found.status()));
      catalog_change change;
      me->is_removed_ = found->has_value();
      absl::Status s = catalog::remove_external_permissions(items, me->user_, change.items);
      if (*found) s.Update(add_removal(*me->catalog_, items, **found, change.items));
      return s.ok() ? change : catalog_change(disk_fault(s));
    };
    change_item(
        catalog_, key,
        [me = shared_from_this()](const response& r) {
          r.status == 200 ? me->begin_pass() : me->finish(r);
        },
        edit);
  }

  // Only while this catalog has the former user, and without a response after each page.
  void run_for_former_user(const catalog::store& items) {
    former_in_ = &items;
    begin_pass();
  }

  // One pass on this node, for the node that has the request. A `next` says that it found sessions.
  void serve_other_node() {
    end_own_sessions({}, [me = shared_from_this()] { me->report(me->has_found_ ? "again" : ""); });
  }

  void cancel_commands(std::string after) {
    constexpr std::chrono::seconds store_timeout{10};
    constexpr size_t page_size = 100;
    if (!node_->commands) return forget_user();
    node_->after(store_timeout, [weak = weak_from_this()] {
      if (const auto late = weak.lock()) late->fail("the command store did not respond in time");
    });
    command::search(
        *node_->commands,
        {.range = {.after = std::move(after), .open = true}, .user = user_, .most = page_size},
        [me = shared_from_this()](const absl::StatusOr<command::search_page>& page) {
          if (absl::IsInvalidArgument(page.status())) return me->finish(invalid_cursor());
          if (!page.ok()) return me->fail(std::string(page.status().message()));
          if (!me->confirm_due()) return;
          const step then = join(page->records.size(), [me, next = page->next] {
            if (next.empty()) return me->forget_user();
            me->former_in_ ? me->cancel_commands(next)
                           : me->report(absl::WebSafeBase64Escape(next));
          });
          for (const command::Record& r : page->records) me->cancel(r, then);
        });
  }

  static response invalid_cursor() {
    return error_response(400, "from must be the value of next in an earlier response");
  }

 private:
  using step = std::function<void()>;
  using client_ids = std::shared_ptr<const std::vector<std::string>>;
  static constexpr int passes_max = 3;
  static constexpr size_t sessions_at_once_max = 100;

  // Calls `then` when the result has been called `count` times.
  static step join(size_t count, const step& then) {
    if (count == 0) then();
    return [due = std::make_shared<std::atomic<size_t>>(count), then] {
      if (--*due == 0) then();
    };
  }

  // Call it between finding something and deleting it. False: it has responded.
  bool confirm_due() {
    if (!former_in_) return true;
    const auto former = catalog::find_former_user(*former_in_, user_);
    if (former.ok() && !former->empty()) return true;
    finish(former.ok() ? text_response(304, "") : disk_fault(former.status()));
    return false;
  }

  // -- sessions --

  void begin_pass() {
    if (!confirm_due()) return;
    has_found_ = false;
    const auto me = shared_from_this();
    check_absent_nodes([me] {
      me->end_own_sessions({}, [me] {
        me->ask_other_nodes([me] { me->end_stored_sessions("", [me] { me->end_pass(); }); });
      });
    });
  }

  // Only a pass that finds nothing proves that nothing is left.
  void end_pass() {
    if (!has_found_) return cancel_commands("");
    if (++passes_ < passes_max) return begin_pass();
    finish(error_response(409, "the clients of \"" + clean(user_) + "\" keep reconnecting",
                          "ban the user name (`dunlin bans add --user`) until its tokens have "
                          "expired, and repeat the purge"));
  }

  // Without a database, no node lists a session while it moves. Null: none is leaving.
  static const std::string* leaving_node(const operate::cluster_facts& c) {
    if (c.self.leaving) return &c.self.name;
    const auto other = std::ranges::find_if(c.others, &operate::member_facts::leaving);
    return other == c.others.end() ? nullptr : &other->name;
  }

  void check_absent_nodes(const step& then) {
    if (!node_->cluster) return then();
    node_->cluster([me = shared_from_this(), then](const std::optional<operate::cluster_facts>& c) {
      if (!c) return me->finish(node_timeout());
      if (const std::string* name = me->node_->database ? nullptr : leaving_node(*c))
        return me->finish(error_response(
            503, "node " + clean(*name) + " is leaving, and may be moving sessions of the user",
            "repeat the purge when that node has stopped"));
      if (me->node_->configuration()->values.store().sessions() == proto::Store::MEMORY)
        return then();
      const auto dead = std::ranges::find_if(
          c->others, [](const auto& m) { return m.standing == "dead" && !m.expelled; });
      if (dead == c->others.end()) return then();
      me->finish(error_response(
          503, "node " + clean(dead->name) + " is dead, and may still have sessions of the user",
          me->node_->database ? "repeat the purge in a few seconds"
                              : "repeat the purge when the node is back, or has been removed"));
    });
  }

  void end_own_sessions(const operate::client_place& from, const step& then) {
    node_->clients(
        {.from = from, .most = sessions_at_once_max, .user = user_},
        [me = shared_from_this(), then](const std::optional<operate::client_page>& page) {
          if (!page) return me->finish(node_timeout());
          auto ids = std::make_shared<std::vector<std::string>>();
          for (const auto& client : page->items) ids->push_back(client.client_id);
          me->end_sessions(ids, 0, [me, next = page->next, then] {
            next ? me->end_own_sessions(*next, then) : then();
          });
        });
  }

  void ask_other_nodes(const step& then) {
    if (!confirm_due()) return;
    const auto me = shared_from_this();
    gather<UserPurged>(
        node_, {.method = "POST", .path = path_}, [me](const response& r) { me->finish(r); },
        [me, then](const gathered<UserPurged>& others) {
          if (!others.not_heard.empty())
            return me->finish(error_response(
                503, "node " + others.not_heard.front() + " has not ended the user's sessions",
                "repeat the purge"));
          for (const auto& [node, there] : others.responses) {
            me->sessions_ += there.sessions();
            me->has_found_ |= !there.next().empty();
          }
          then();
        });
  }

  // Besides the offline sessions, this finds those that a node is releasing or has died with.
  void end_stored_sessions(const std::string& after, const step& then) {
    constexpr size_t page_size = 10'000;
    if (!node_->stored_sessions_of) return then();
    node_->stored_sessions_of(
        user_, after, page_size,
        [me = shared_from_this(), then](absl::StatusOr<std::vector<std::string>> page) {
          if (!page.ok()) return me->finish(database_error(page.status()));
          const auto ids = std::make_shared<const std::vector<std::string>>(*std::move(page));
          me->end_sessions(ids, 0, [me, ids, then] {
            ids->size() < page_size ? then() : me->end_stored_sessions(ids->back(), then);
          });
        });
  }

  void end_sessions(const client_ids& ids, size_t from, const step& then) {
    if (from == ids->size()) return then();
    if (!confirm_due()) return;
    has_found_ = true;
    const size_t end = std::min(from + sessions_at_once_max, ids->size());
    const step one_ended = join(end - from, [me = shared_from_this(), ids, end, then] {
      me->end_sessions(ids, end, then);
    });
    for (size_t i = from; i < end; ++i) end_session((*ids)[i], one_ended);
  }

  // Another user may have taken the client ID since it was listed.
  void end_session(const std::string& id, const step& then) {
    if (!node_->stored_client) return end_own_session(id, then);
    node_->stored_client(id, [me = shared_from_this(), id, then](const auto& stored) {
      if (!stored.ok()) return me->finish(database_error(stored.status()));
      if (!*stored) return me->end_own_session(id, then);
      if ((*stored)->user != me->user_) return then();
      end_stored_session(me->node_, id, [me, then](response r) {
        if (r.status == 504) r.status = 503;
        if (r.status != 200) return me->finish(r);
        ++me->sessions_;
        then();
      });
    });
  }

  void end_own_session(const std::string& id, const step& then) {
    node_->end_user_session(id, user_, [me = shared_from_this(), then](std::optional<bool> ended) {
      if (!ended) return me->fail("the node has not confirmed the end of a session");
      if (*ended) ++me->sessions_;
      then();
    });
  }

  // -- commands --

  // A conflict needs nothing: that command is never transmitted again.
  void cancel(const command::Record& r, const step& then) {
    node_->commands->run({r.client_id(), r.id(), command::cancel{},
                          [me = shared_from_this(), then](const command::result& result) {
                            if (result.what == command::outcome::unknown)
                              return me->fail(result.error);
                            if (result.what == command::outcome::applied) ++me->commands_;
                            then();
                          }});
  }

  // -- the response --

  // Last, because it admits later users of the name. A step that has failed never gets here.
  void forget_user() {
    if (is_finished_) return;  // too late
    if (!catalog_->items()) return report("");
    const auto me = shared_from_this();
    const auto forget = [me](const catalog::store& items) {
      catalog_change change;
      const absl::Status s = catalog::forget_former_user(items, me->user_, change.items);
      return s.ok() ? change : catalog_change(disk_fault(s));
    };
    change_item(
        catalog_, std::string(catalog::user_kind) + user_,
        [me](const response& r) { r.status == 200 ? me->report("") : me->finish(r); }, forget);
  }

  void report(const std::string& next) {
    UserPurged out;
    out.set_removed(is_removed_);
    out.set_sessions(sessions_);
    out.set_commands(commands_);
    out.set_next(next);
    finish(json_response(out));
  }
  void fail(const std::string& why) { finish(try_again(why)); }
  void finish(const response& r) {
    if (!is_finished_.exchange(true)) std::exchange(done_, nullptr)(r);
  }

  const std::shared_ptr<const provider> node_;
  const catalog_ptr catalog_;
  const std::string user_, path_;
  respond done_;
  std::atomic<bool> is_finished_{false};
  std::atomic<uint32_t> sessions_{0}, commands_{0};
  int passes_ = 0;
  bool has_found_ = false;  // sessions, in the present pass
  bool is_removed_ = false;
  const catalog::store* former_in_ = nullptr;  // null: an operator has asked for the purge
};

// The name is not empty, which would match every session: the router sees to that.
void purge_user(const std::shared_ptr<const provider>& p, const catalog_ptr& c, const request& r,
                const respond& done) {
  const auto purge = std::make_shared<user_purge>(p, c, r.parameters.at("name"), done);
  if (r.from_node) return purge->serve_other_node();
  const std::string& name = r.parameters.at("name");
  if (const auto keys = c->product();
      (keys && keys->has(name)) || (c->is_configured_user && c->is_configured_user(name)))
    return done(error_response(409,
                               '"' + clean(name) + "\" is a user or a key of the configuration",
                               "remove it from access.users or product.keys, and reload first"));
  std::string after;
  if (!absl::WebSafeBase64Unescape(r.text("from"), &after))
    return done(user_purge::invalid_cursor());
  r.text("from").empty() ? purge->remove_from_catalog() : purge->cancel_commands(after);
}

}  // namespace

void purge_former_user(const std::shared_ptr<const provider>& p, const catalog_ptr& c,
                       const std::string& name, const respond& done) {
  const auto purge = std::make_shared<user_purge>(p, c, name, done);
  with_catalog(c, done, [purge](const auto& items) { purge->run_for_former_user(items); });
}

void add_user_purge(router& r, const std::shared_ptr<const provider>& p, const catalog_ptr& c) {
  r.add("POST", "/api/v1/users/{name}/purge", right::administer,
        [p, c](const request& q, const respond& done) { purge_user(p, c, q, done); })
      .describe<UserPurged>("Removes a user, ends its sessions, and cancels its open commands.")
      .query({param::cursor()});
}

}  // namespace dunlin::api
