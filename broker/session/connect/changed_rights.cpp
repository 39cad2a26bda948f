#include "broker/session/connect/changed_rights.hpp"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/access/catalog/accounts.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/client.hpp"
#include "broker/session/connect/will_author.hpp"
#include "broker/session/ownership/wills.hpp"
#include "broker/session/subscriptions.hpp"
#include "broker/session/topic_rules.hpp"

namespace dunlin {

using mqtt::reason;

namespace {

// The operator has made the subscription (topics.auto_subscribe), so it needs no right.
bool is_automatic(const session_base& s, std::string_view filter) {
  const auto& all = s.node().in_force().topics.auto_subscribe;
  return std::any_of(all.begin(), all.end(), [&](const auto_subscription& a) {
    std::string made;
    return a.filter.expand(s.user(), {}, made) && made == filter;
  });
}

// Finds the subscriptions that the client has no right to, and ends them, or only the shared ones.
// Returns the first; empty: there was none.
std::string end_forbidden(client_host& s, const access::rights& r, bool only_shared = false) {
  const auto& roles = s.node().in_force().roles;
  const auto is_allowed = [&](std::string_view filter) {
    return r.may_subscribe(filter).allowed && !(roles && roles->keeps_out(r.role(), filter));
  };
  std::vector<std::string> forbidden;
  for (const auto& [filter, subscription] : s.state().subscriptions())
    if (!is_allowed(filter.view()) && !is_automatic(s, filter.view()))
      forbidden.emplace_back(filter.view());
  if (forbidden.empty()) return {};
  uint32_t due = 0;
  for (const auto& filter : forbidden)
    if (!only_shared || mqtt::parse_shared(filter)) unsubscribe(s, s.deliveries(), filter, {}, due);
  s.connects().set_out_of_step();
  return forbidden.front();
}

// Whether a topic is one that the session subscribes to now.
std::function<bool(std::string_view)> wanted_topics(session_base& s) {
  std::vector<core::filter_ptr> all;
  for (const auto& [filter, subscription] : s.state().subscriptions()) all.push_back(filter);
  return [all = std::move(all), id = std::string(s.client_id())](std::string_view topic) {
    if (node_context::p2p_target(topic) == id) return true;
    return std::any_of(all.begin(), all.end(), [&](const core::filter_ptr& filter) {
      const auto shared = mqtt::parse_shared(filter.view());
      return mqtt::matches(shared ? shared->filter : filter.view(), topic);
    });
  };
}

// Drops the queued messages that no subscription matches any more. The client is offline and will
// begin anew, so nothing is in flight.
void drop_unwanted(client_host& s) {
  s.state().forget_exchanges();
  const auto is_wanted = wanted_topics(s);
  if (s.status().is_stored()) s.storage().keep_only(s, is_wanted);
  core::outgoing& queue = s.state().to_client;
  std::vector<core::delivery> wanted;
  core::tally dropped, restored;
  queue.for_each_from(0, [&](const core::delivery& d, core::outgoing::stage, bool) {
    if (is_wanted(d.msg->topic())) {
      wanted.push_back(d);
    } else {
      ++dropped.refused;
      if (d.stored) dropped.finished.push_back({d.msg, d.share});
    }
    return true;
  });
  if (dropped.refused == 0) return;
  queue.clear(restored);
  for (core::delivery& d : wanted)
    queue.restore(std::move(d), core::outgoing::stage::published, false);
  s.deliveries().count(dropped);
}

void check_will(session_base& s, const access::rights& r) {
  if (!s.state().has_will()) return;
  const mqtt::message& will = *s.state().last_will().msg;
  const settings& now = s.node().in_force();
  std::string_view topic = will.topic();
  uint32_t delay_s = 0;
  if (has_topic_rules(topic, now) && is_error(change_topic(now, s.user(), topic, delay_s))) return;
  if (!r.may_publish(topic, will.qos(), will.retain()).allowed) drop_will(s);
}

// After an upload, the will depends on the new token and not on the one that it replaces.
void update_will_tokens(session_base& s, const login& l) {
  if (!s.state().has_will() || !l.tokens() || l.tokens()->all().empty()) return;
  const core::will& will = s.state().last_will();
  core::shared_text author = author_with_tokens(s.node().in_force(), s.user(), will, *l.tokens());
  if (author.view() == will.author.view()) return;
  s.state().set_will_author(std::move(author));
  s.ownership().will_changed(s);
}

// Of a client that has logged in with a key, with tokens, or as somebody whom the configuration
// does not know. The catalog ends the connections of those whom it does not know any more.
std::optional<access::role_ptr> role_of(const login& l, const settings& now,
                                        std::string_view user) {
  const access::role_ptr had = l.role();
  if (l.ends_connection()) {
    if (!now.product) return {};
    const bool is_device = l.with_tokens() && had->name() == now.product->role()->name();
    if (!is_device && now.product->fingerprint_of(user) != l.key_fingerprint()) return {};
    return l.with_tokens() && !is_device ? now.product->confine(*had) : now.product->role();
  }
  if (had && had->is_confined()) {  // a custom identity
    if (!now.product) return {};
    if (!now.roles || !now.roles->enforced()) return now.product->role_of_unchecked_identity();
    if (had->name() != catalog::own_role(user)) return {};  // only a new login gives its rights
    return now.product->confine(*had);
  }
  if (!now.roles) return nullptr;
  if (had && had->name() == catalog::own_role(user)) {
    if (now.roles->enforced() && !had->enforced()) return {};  // only a new login gives its rights
    return had;
  }
  const access::role_ptr role = had ? now.roles->find(had->name()) : nullptr;
  if (now.roles->enforced() && !role) return {};
  return role;
}

// The role that the client has now; null: it may do everything. Nothing: it may not be here.
std::optional<access::role_ptr> present_role(const client& c, std::string_view user) {
  const session_base& s = c.owner();
  const settings& now = s.node().in_force();
  if (const login* l = c.login(); l && (l->ends_connection() || l->with_tokens()))
    return role_of(*l, now, user);
  if (!now.roles) return nullptr;
  const access::role_ptr role = now.roles->find(now.roles->role_of(user));
  const bool is_there = user.empty() || (now.users && now.users->has(user)) ||
                        (s.connection() && !s.connection()->tls().certificate_user().empty());
  if (now.roles->enforced() && (!role || !is_there)) return {};
  return role;
}

}  // namespace

void apply_changed_rights(client_host& s, client& c) {
  if (login* l = c.login(); l && s.connection() && !l->tokens_hold()) {
    drop_will(s);
    return s.disconnect(departure::by_server, reason::not_authorized, "its token is not valid");
  }
  const core::topic_user who = c.checked_user();
  const auto role = present_role(c, who.user_name);
  const bool connected = s.connection() != nullptr;
  if (!role) {
    // Of other users nothing is known while their clients are offline.
    if (!connected && !c.has_configured_user()) return;
    drop_will(s);
    return s.disconnect(departure::by_server, reason::not_authorized,
                        "its user or its role was removed, or its key has changed");
  }
  if (connected) c.set_role(*role);
  if (!*role || !(*role)->enforced()) return;
  const access::rights rights(*role, who);
  check_will(s, rights);
  if (!connected) return;  // apply_rights() looks at the rest when the client is back
  login& l = *c.login();
  // Messages may wait for subscriptions that the client has ended itself.
  if (s.status().is_stored() || s.state().to_client.queued_messages() > 0) l.check_deliveries();
  update_will_tokens(s, l);
  // The other subscriptions end when the client returns. Until then they are the stored evidence
  // that it must be told "no session present", also after a crash. Those of shared groups would
  // take messages from the other members.
  const std::string lost = end_forbidden(s, rights, true);
  if (lost.empty()) return;
  s.disconnect(departure::by_server, reason::not_authorized,
               "it may not subscribe to " + lost + " any more");
}

// What was on its way when a subscription ended may have come since, so the queue is looked at also
// when the subscriptions have ended before.
void apply_rights(client_host& s, const connect_request& r) {
  if (!r.role || !r.role->enforced()) return;
  const std::string_view user = r.user_is_checked ? std::string_view(r.user_name) : "";
  const std::string lost = end_forbidden(s, access::rights(r.role, {s.client_id(), user}));
  if (!lost.empty() || s.connects().out_of_step()) drop_unwanted(s);
}

void catch_up_with_changes(session_base& s, const connect_request& r) {
  const access::login_changes& changes = s.node().login_changes;
  const bool all = changes.has_all_since(r.changes_seen);
  if (all || r.certificate || s.node().guard.ban_list.any()) s.send(&s, check_ban{all});
  if (r.with && (changes.has_since(r.user_name, r.changes_seen) ||
                 changes.has_since(r.client_id, r.changes_seen)))
    s.send(&s, disconnect_client{{}, reason::not_authorized, "its user was changed or removed"});
}

std::function<bool(std::string_view)> may_inherit(const client& c, std::string_view former_user) {
  session_base& s = c.owner();
  const auto all = [](std::string_view) { return true; };
  const settings& now = s.node().in_force();
  if (!now.product && !(now.roles && now.roles->enforced())) return all;
  if (!former_user.empty() && former_user != s.user().user_name) return {};
  if (!s.connection()) {
    s.connects().set_out_of_step();  // so apply_rights() looks at the queue
    return all;
  }
  const core::topic_user who = c.checked_user();
  const auto role = present_role(c, who.user_name);
  if (!role) return {};
  if (!*role || !(*role)->enforced()) return all;
  return [&s, r = std::make_shared<access::rights>(*role, who),
          is_wanted = wanted_topics(s)](std::string_view t) {
    return r->may_subscribe(t).allowed || is_automatic(s, t) ||
           (!mqtt::has_wildcard(t) && is_wanted(t));
  };
}

}  // namespace dunlin
