#include "broker/session/connect/changed_rights.hpp"

#include <algorithm>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/mqtt/topic.hpp"
#include "broker/session/client.hpp"
#include "broker/session/connect/foreign_session.hpp"
#include "broker/session/connect/login_check.hpp"
#include "broker/session/connect/suspensions.hpp"
#include "broker/session/connect/unwanted_messages.hpp"
#include "broker/session/connect/will_author.hpp"
#include "broker/session/connect/withheld.hpp"
#include "broker/session/ownership/wills.hpp"
#include "broker/session/subscriber/shared_return.hpp"
#include "broker/session/subscriber/subscriptions.hpp"
#include "broker/session/topic_rules.hpp"

namespace dunlin {

using mqtt::reason;

namespace {

enum class revocation_scope : uint8_t {
  shared_subscriptions,  // which are withheld
  withholding,           // all subscriptions are suspended (withheld.hpp)
  all_subscriptions,     // with their messages
  ended_login,           // and with those that were withheld before
};

// Whether what forbids the subscription may be a mistake.
bool is_suspended_instead(client_host& s, const access::role& r, core::topic_user who,
                          revocation_scope scope, std::string_view filter) {
  if (r.is_extended() && role_allows_filter(s.node().in_force(), r, who, filter))
    return false;  // a denial
  if (scope != revocation_scope::shared_subscriptions)
    return scope == revocation_scope::withholding;
  return s.state().expiry_s() > 0 && s.storage().has_group_queues() &&
         s.state().subscriptions().find(filter)->second.options.qos > 0;
}

std::vector<std::string> find_forbidden(session_base& s, const access::rights& r,
                                        revocation_scope scope) {
  std::set<std::string, std::less<>> suspended;
  if (scope != revocation_scope::ended_login)
    for (const withheld_filter& f : withheld_filters(s)) {
      suspended.insert(f.placeholder);
      if (!mqtt::parse_shared(f.filter)) suspended.insert(f.filter);
    }
  std::vector<std::string> forbidden;
  for (const auto& [text, subscription] : s.state().subscriptions()) {
    const std::string_view filter = text.view();
    if (scope == revocation_scope::shared_subscriptions && !mqtt::parse_shared(filter)) continue;
    if (!suspended.contains(filter) && !allows_filter(s.node().in_force(), r, filter) &&
        !is_automatic(s, filter))
      forbidden.emplace_back(filter);
  }
  return forbidden;
}

// Finds the subscriptions that the client has no right to, and suspends or ends them. Returns the
// first of which the client has to learn; empty: there is none.
std::string end_forbidden(client_host& s, const access::role_ptr& role, core::topic_user who,
                          revocation_scope scope) {
  std::string lost;
  std::vector<std::string> leaving;
  bool keeps_group = false;
  for (std::string& filter : find_forbidden(s, access::rights(role, who), scope)) {
    const bool stays = is_suspended_instead(s, *role, who, scope, filter) && withhold(s, filter);
    if (lost.empty() && (!stays || scope != revocation_scope::withholding)) lost = filter;
    if (stays && !mqtt::parse_shared(filter)) continue;
    keeps_group = keeps_group || stays;
    leaving.push_back(std::move(filter));
  }
  if (leaving.empty()) return lost;
  uint32_t due = 0;
  const auto shared = s.state().shared_subscriptions();
  // First, so that the storage writes it with each removal.
  if (!lost.empty()) s.connects().set_out_of_step();
  // Only a client that stays connected acknowledges what is in flight.
  const bool returns_all = !lost.empty() || !s.connection();
  // First, so that the messages in flight stay ahead of the unsent ones.
  if (returns_all && keeps_group) return_all_shared(s, shared);
  for (const auto& filter : leaving) unsubscribe(s, filter, {}, due);
  if (returns_all && s.state().shared_subscriptions().size() < shared.size())
    return_all_shared(s, shared);
  return lost;
}

// For a client that may still log in. Only a role of the file can be a reload's mistake.
revocation_scope scope_of_lost_permission(session_base& s, const access::role& r, bool in_catalog) {
  const settings& now = s.node().in_force();
  const bool is_of_file =
      r.is_for_devices() || (!r.is_confined() && now.roles && now.roles->find(r.name()));
  return is_of_file && !in_catalog && !now.purges_on_reload ? revocation_scope::withholding
                                                            : revocation_scope::all_subscriptions;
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

catalog::verdict check_connection(const client& c, const catalog::LoginRecord& record,
                                  bool in_catalog) {
  const login* l = c.login();
  const held_login held =
      l ? held_login{l->role(), l->tokens(), l->entry(), in_catalog} : held_login{};
  return check_login(c.owner().node(), c.owner().client_id(), record, &held);
}

// A will is checked when it is due. Dropping it now keeps it from coming back with a permission
// that is given again.
void check_offline_will(session_base& s, bool in_catalog) {
  catalog::LoginRecord record;
  if (!s.state().has_will() || !parse_record(s.state().last_will().author, record)) return;
  if (in_catalog && !record.is_complete()) return drop_will(s);  // it has no version to compare
  if (s.state().last_will().author.empty() ||
      (!in_catalog && depends_on_catalog(s.node().in_force(), record)))
    return;
  const catalog::verdict v = check_login(s.node(), s.client_id(), record, nullptr);
  if (v.code == reason::not_authorized) return drop_will(s);
  if (v.role && v.role->enforced())
    check_will(s, access::rights(v.role, {s.client_id(), record.user()}));
}

// For a client that may log in again. Its will waits for it, if `role` allows that will.
void await_return(client_host& s, const access::role_ptr& role, core::topic_user who) {
  if (role && role->enforced()) {
    if (!role->may_use_id(who)) who.client_id = {};
    check_will(s, access::rights(role, who));
  }
  s.client_side().end_holding(false, false);
  s.ownership().delay_will(s);
}

// `now.role` is what the user may still do, if that is known.
void end_login(client_host& s, const client& c, const catalog::verdict& now, std::string_view why,
               revocation_scope scope = revocation_scope::ended_login) {
  const access::role_ptr& left = now.role;
  if (now.code == reason::success || now.is_changed)
    await_return(s, left, c.checked_user());
  else
    drop_will(s);
  const bool has_lost =
      left && left->enforced() && !end_forbidden(s, left, c.checked_user(), scope).empty();
  s.disconnect(departure::by_server, reason::not_authorized, why);
  if (has_lost && scope != revocation_scope::shared_subscriptions) purge_queue(s);
}

// A user or role that a reload lacks may be back with the next one, so apply_rights() decides about
// the queue, as for an offline client. A group cannot wait for the messages that its member holds.
revocation_scope scope_of_withdrawn_login(const session_base& s, bool in_catalog) {
  return in_catalog || s.node().in_force().purges_on_reload
             ? revocation_scope::ended_login
             : revocation_scope::shared_subscriptions;
}

}  // namespace

void apply_changed_rights(client_host& s, client& c, bool in_catalog) {
  if (!s.connection()) return check_offline_will(s, in_catalog);  // apply_rights() does the rest
  if (login* l = c.login(); l && !l->tokens_hold())
    return end_login(s, c, {reason::not_authorized}, "its token is not valid");
  const catalog::LoginRecord record = record_of_connection(c);
  const bool is_external = record.login() == catalog::LoginRecord::EXTERNAL;
  // A reload may have enabled the key. Before the grants are read, so that no change is missed.
  if (is_external && s.node().in_force().external_grants) c.login()->follow_user();
  const catalog::verdict now = check_connection(c, record, in_catalog);
  if (now.code != reason::success && in_catalog && now.in_catalog)  // changed, but not removed
    return end_login(s, c, now, now.why, revocation_scope::all_subscriptions);
  if (now.code != reason::success)
    return end_login(s, c, now, now.why, scope_of_withdrawn_login(s, in_catalog));
  if (c.login() && c.login()->has_former_password())
    return end_login(s, c, now, "its password was replaced", scope_of_withdrawn_login(s, false));
  const core::topic_user who = c.checked_user();
  const access::role_ptr before = c.login() ? c.login()->role() : nullptr;
  c.set_role(now.role);
  const bool is_device = record.login() == catalog::LoginRecord::DEVICE_CREDENTIAL;
  if (now.found.entry || is_external || is_device) c.login()->set_entry(now.found.entry);
  if (!now.role || !now.role->enforced()) return suspensions(c).review(c);
  if (before && before->may_use_id(who) && !now.role->may_use_id(who))
    return end_login(s, c, now, "its role no longer allows its client ID",
                     scope_of_withdrawn_login(s, in_catalog));
  check_will(s, access::rights(now.role, who));
  login& l = *c.login();
  // Messages may wait for subscriptions that the client has ended itself.
  if (s.status().is_stored() || s.state().to_client.queued_messages() > 0) l.check_deliveries();
  update_will_tokens(s, l);
  const std::string lost =
      end_forbidden(s, now.role, who, scope_of_lost_permission(s, *now.role, in_catalog));
  if (lost.empty()) return suspensions(c).review(c);
  await_return(s, nullptr, who);
  s.disconnect(departure::by_server, reason::not_authorized,
               "it may not subscribe to " + lost + " any more");
  purge_queue(s);
}

// What was on its way when a subscription ended may have come since, so the queue is looked at also
// when the subscriptions have ended before.
void apply_rights(client_host& s, const connect_request& r) {
  const core::topic_user who{s.client_id(), r.user_is_checked ? std::string_view(r.user_name) : ""};
  const bool is_enforced = r.role && r.role->enforced();
  const size_t suspended = withheld_filters(s).size();
  if (!is_enforced && suspended == 0) return;
  // Nothing says which change has forbidden a subscription while the client was offline.
  if (is_enforced) end_forbidden(s, r.role, who, scope_of_lost_permission(s, *r.role, false));
  // So a client is told to subscribe again if the cause may be the catalog or its token.
  if (is_enforced && (r.entry || r.role->claim()) && withheld_filters(s).size() > suspended)
    s.connects().set_out_of_step();
  suspensions(s, r.role, who, nullptr).prepare_return();
  if (s.connects().out_of_step()) drop_unwanted(s);
}

void catch_up_with_changes(session_base& s, const connect_request& r) {
  const access::login_changes& changes = s.node().login_changes;
  const bool all = changes.has_all_since(r.changes_seen);
  const bool in_catalog = !r.record.empty() && (changes.has_since(r.user_name, r.changes_seen) ||
                                                changes.has_since(r.client_id, r.changes_seen));
  const bool has_certificate = s.connection()->tls().certificate_end_ms() != 0;
  if (all || in_catalog || has_certificate || s.node().guard.ban_list.any())
    s.send(&s, check_ban{all || in_catalog, in_catalog});
}

std::function<bool(std::string_view)> may_inherit(const client& c, std::string_view former_user) {
  session_base& s = c.owner();
  const auto all = [](std::string_view) { return true; };
  const settings& now = s.node().in_force();
  const access::role_ptr role = c.login() ? c.login()->role() : nullptr;
  const bool is_enforced = (now.roles && now.roles->enforced()) || (role && role->enforced());
  if (!now.product && !is_enforced) return all;
  if (!former_user.empty() && former_user != s.user().user_name) return {};
  if (!s.connection()) {
    s.connects().set_out_of_step();  // so apply_rights() looks at the queue
    return all;
  }
  const core::topic_user who = c.checked_user();
  const catalog::verdict v = check_connection(c, record_of_connection(c), false);
  if (v.code != reason::success) return {};
  if (!v.role || !v.role->enforced()) return all;
  return [&s, r = std::make_shared<access::rights>(v.role, who),
          is_wanted = wanted_topics(s)](std::string_view t) {
    return r->may_subscribe(t).allowed || is_automatic(s, t) ||
           (!mqtt::has_wildcard(t) && is_wanted(t));
  };
}

}  // namespace dunlin
