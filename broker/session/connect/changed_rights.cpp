#include "broker/session/connect/changed_rights.hpp"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/wall_clock.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/client.hpp"
#include "broker/session/connect/foreign_session.hpp"
#include "broker/session/connect/login_check.hpp"
#include "broker/session/connect/purge_log.hpp"
#include "broker/session/connect/will_author.hpp"
#include "broker/session/connect/withheld.hpp"
#include "broker/session/ownership/wills.hpp"
#include "broker/session/subscriber/disk_queue.hpp"
#include "broker/session/subscriber/group_loans.hpp"
#include "broker/session/subscriber/session_queue.hpp"
#include "broker/session/subscriber/shared_return.hpp"
#include "broker/session/subscriber/subscriptions.hpp"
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

enum class revocation_scope : uint8_t {
  shared_subscriptions,  // which are withheld
  withholding,           // all subscriptions are suspended (withheld.hpp)
  all_subscriptions,     // with their messages
  ended_login,           // and with those that were withheld before
};

bool allows_filter(const settings& s, const access::rights& r, std::string_view filter) {
  return r.may_subscribe(filter).allowed && !(s.roles && s.roles->keeps_out(r.role(), filter));
}

// Without the user's grants and denials in the catalog.
bool role_allows_filter(const settings& s, const access::role& r, core::topic_user who,
                        std::string_view filter) {
  const auto own = std::make_shared<const access::role>(r.without_extension());
  return allows_filter(s, access::rights(own, who), filter);
}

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

struct due_filters {
  std::vector<withheld_filter> restored, ended, lasting;
  bool lacks_subscription = false;  // one of the restored, because version 0.9 has ended it
  bool is_forbidden = false;        // one of the ended
};

// `l` is null until the client is connected.
due_filters find_due_filters(session_base& s, const access::role_ptr& role, core::topic_user who,
                             login* l) {
  due_filters due;
  std::vector<withheld_filter> all = withheld_filters(s);
  if (all.empty()) return due;
  const settings& now = s.node().in_force();
  const bool is_enforced = role && role->enforced();
  const int64_t now_ms = std::max<int64_t>(wall_clock_ms(), l ? l->wall_now_ms() : 0);
  const bool is_crowded =
      crowds_out_others(s, l && l->withheld() ? l->withheld()->set_aside() : core::amount{});
  for (withheld_filter& f : all) {
    const bool is_allowed = !is_enforced || is_automatic(s, f.filter) ||
                            allows_filter(now, access::rights(role, who), f.filter);
    // A grant never restores messages: they may be from a time when it was revoked.
    const bool is_by_catalog = is_enforced && role->is_extended() &&
                               is_allowed != role_allows_filter(now, *role, who, f.filter);
    const bool is_shared = mqtt::parse_shared(f.filter).has_value();
    const bool is_whole = is_shared || s.state().subscriptions().contains(f.filter);
    // Nothing says since when an offline client is allowed again.
    const bool is_over = now_ms >= f.until_ms && !(is_allowed && is_whole);
    if (is_by_catalog || is_over || (!is_allowed && !is_shared && is_crowded)) {
      due.is_forbidden = due.is_forbidden || !is_allowed;
      due.ended.push_back(std::move(f));
    } else if (is_allowed) {
      due.lacks_subscription = due.lacks_subscription || !is_whole;
      due.restored.push_back(std::move(f));
    } else {
      due.lasting.push_back(std::move(f));
    }
  }
  return due;
}

void end_withheld(client_host& s, const std::vector<withheld_filter>& all) {
  uint32_t replies = 0;
  for (const withheld_filter& f : all) {
    s.connects().set_out_of_step();
    unsubscribe(s, f.filter, {}, replies);
    unsubscribe(s, f.placeholder, {}, replies);
  }
}

// What the returning client has not acknowledged returns to the groups in which it is suspended.
void return_retransmissions(client_host& s, const std::vector<withheld_filter>& all) {
  if (s.state().to_client.in_flight() == 0 && !s.storage().has_retransmissions(s)) return;
  for (const withheld_filter& f : all) {
    if (!mqtt::parse_shared(f.filter) || s.state().subscriptions().contains(f.filter)) continue;
    return_all_shared(s, {core::filter_parts(core::filter_ptr(f.filter))});
    s.storage().subscription_changed(s, f.filter, nullptr, false);  // an inbox returns them
  }
}

// From now on, the connection gets nothing through the session's suspended subscriptions.
void apply_placeholders(client_host& s, login& l) {
  if (!l.withheld() && withheld_filters(s).empty()) return;
  if (!l.withheld()) l.set_withheld(std::make_unique<withheld_messages>(s));
  l.withheld()->read_filters();
  l.check_deliveries();
}

// Whether a topic is one that the session subscribes to now, or withholds.
std::function<bool(std::string_view)> wanted_topics(session_base& s) {
  std::vector<core::filter_ptr> all;
  for (const auto& [filter, subscription] : s.state().subscriptions()) all.push_back(filter);
  for (const withheld_filter& f : withheld_filters(s)) all.emplace_back(f.filter);
  return [all = std::move(all), id = std::string(s.client_id())](std::string_view topic) {
    if (node_context::p2p_target(topic) == id) return true;
    return std::any_of(all.begin(), all.end(), [&](const core::filter_ptr& filter) {
      const auto shared = mqtt::parse_shared(filter.view());
      return mqtt::matches(shared ? shared->filter : filter.view(), topic);
    });
  };
}

session_storage::message_filter wanted_messages(session_base& s) {
  return [is_wanted = wanted_topics(s)](const mqtt::message& m) {
    return m.is_relabeled_p2p() || is_wanted(m.topic());
  };
}

// The client is offline. The other messages in flight keep their stored sequence numbers.
void drop_from_memory(client_host& s, const session_storage::message_filter& is_wanted) {
  using stage = core::outgoing::stage;
  core::outgoing& queue = s.state().to_client;
  std::vector<core::copied> wanted;
  std::vector<core::delivery> loans;  // their groups have them for other members
  core::tally dropped, restored;
  uint64_t first_sequence = queue.first_sequence();
  queue.for_each_from(0, [&](const core::delivery& d, stage at, bool in_flight) {
    if (at != stage::published || is_wanted(*d.msg)) {
      wanted.push_back({d, at, in_flight});
    } else {
      if (core::is_loan(d.share)) {
        loans.push_back(d);
      } else {
        dropped.drop(d, &core::tally::refused);
        if (d.stored) dropped.finished.push_back({d.msg, d.share});
      }
      if (in_flight && wanted.empty()) ++first_sequence;
      if (in_flight && !wanted.empty()) wanted.push_back({{}, stage::done, true});
    }
    return true;
  });
  if (dropped.refused == 0 && loans.empty()) return;
  dropped.given_back = loans.size();
  return_loans(s, loans);
  queue.clear(restored);
  queue.restore_sequence(first_sequence);
  for (core::copied& m : wanted) queue.restore(std::move(m.d), m.at, m.in_flight);
  s.deliveries().count(dropped);
}

// The returning client gets no queued message that its subscriptions do not match any more.
void drop_unwanted(client_host& s) {
  s.state().forget_exchanges();
  const auto is_wanted = with_purge_log(s.client_id(), wanted_messages(s));
  if (s.status().is_stored()) s.storage().keep_only(s, is_wanted);
  drop_from_memory(s, is_wanted);
}

// The client was disconnected after end_forbidden(). The messages of the lost subscriptions must
// not keep others out of its queue until it returns.
void purge_queue(client_host& s) {
  if (s.state().expiry_s() == 0) return;
  const auto is_wanted = with_purge_log(s.client_id(), wanted_messages(s));
  if (!s.storage().purge(s, is_wanted)) drop_from_memory(s, is_wanted);
}

// The client is offline, and these messages are about to join its queue.
void end_due_suspensions(client_host& s, const core::amount& arriving) {
  const int64_t now_ms = wall_clock_ms();
  const bool may_be_crowded = (queue_length(s) += arriving).exceeds(queue_capacity(s) / 2);
  std::vector<withheld_filter> forbidden;
  for (withheld_filter& f : withheld_filters(s)) {
    if (mqtt::parse_shared(f.filter) || (now_ms < f.until_ms && !may_be_crowded)) continue;
    if (!is_permitted_again(s.node().in_force(), s.user(), f.filter))
      forbidden.push_back(std::move(f));
    else if (s.state().subscriptions().contains(f.filter))
      restore_withheld(s, f.placeholder);
  }
  if (!forbidden.empty() && !crowds_out_others(s, arriving))
    std::erase_if(forbidden, [now_ms](const withheld_filter& f) { return now_ms < f.until_ms; });
  if (forbidden.empty()) return;
  end_withheld(s, forbidden);
  purge_queue(s);
}

// They were on their way when their subscription ended, and apply_rights() would drop them later.
void drop_unwanted_arrivals(session_base& s, std::vector<core::delivery>& all, core::tally& t) {
  const auto is_wanted = with_purge_log(s.client_id(), wanted_messages(s));
  std::erase_if(all, [&](core::delivery& d) {
    if (d.share != 0 || d.msg->is_relabeled() || is_wanted(*d.msg)) return false;
    ++t.queued;
    t.drop(d, &core::tally::refused);
    if (d.stored) t.finished.push_back({std::move(d.msg), d.share});
    return true;
  });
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
  if (!now.role || !now.role->enforced()) return review_suspensions(s, c);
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
  if (lost.empty()) return review_suspensions(s, c);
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
  const due_filters due = find_due_filters(s, r.role, who, nullptr);
  if (due.lacks_subscription) s.connects().set_out_of_step();
  end_withheld(s, due.ended);
  return_retransmissions(s, due.lasting);
  if (s.connects().out_of_step()) drop_unwanted(s);
}

void drop_p2p_messages(client_host& s) {
  const auto is_wanted = with_purge_log(
      s.client_id(), [](const mqtt::message& m) { return !node_context::is_p2p(m); });
  drop_from_memory(s, is_wanted);
  if (s.status().is_stored()) s.storage().purge(s, is_wanted);
  s.connects().set_purges_p2p(is_purging_on_disk(s));
}

void begin_withholding(client_host& s, const client& c) {
  login* l = c.login();
  const due_filters due = find_due_filters(s, l ? l->role() : nullptr, c.checked_user(), l);
  for (const withheld_filter& f : due.restored) restore_withheld(s, f.placeholder);
  // A claim returns only so many messages.
  if (!due.restored.empty() && s.status().is_stored()) s.storage().return_set_aside(s);
  if (l) apply_placeholders(s, *l);
}

void review_suspensions(client_host& s, client& c) {
  login* l = c.login();
  if (!s.connection() || !l) return;
  const due_filters due = find_due_filters(s, l->role(), c.checked_user(), l);
  if (!due.ended.empty()) {
    end_withheld(s, due.ended);
    c.end_holding(false, false);
    s.ownership().delay_will(s);
    s.disconnect(departure::by_server,
                 due.is_forbidden ? reason::not_authorized : reason::administrative_action,
                 "its suspended subscription to " + due.ended.front().filter + " has ended");
    return purge_queue(s);
  }
  const bool resumes = !due.restored.empty() && !due.lacks_subscription && l->withheld();
  if (due.lacks_subscription) ask_to_subscribe_again(s);
  if (resumes) {
    l->withheld()->take_queued();
    for (const withheld_filter& f : due.restored) restore_withheld(s, f.placeholder);
  }
  apply_placeholders(s, *l);
  if (!l->withheld()) return;
  if (resumes) {
    l->withheld()->return_to_queue();
    s.deliveries().begin_base();
    s.deliveries().pump();
    s.deliveries().update_flow();
  }
  c.check_keep_alive();  // sets the timer for the end of the suspensions
}

void limit_suspensions(client_host& s, std::vector<core::delivery>& arriving, core::tally& t) {
  const auto& roles = s.node().in_force().roles;
  if (!roles || !roles->enforced() || s.state().expiry_s() == 0 || !has_local_queue(s) ||
      (s.hook() && s.hook()->is_transferring()))
    return;
  core::amount more;
  for (const core::delivery& d : arriving)
    if (d.qos > 0 || s.node().limits().queue_qos0()) more += {1, d.msg->footprint()};
  // This spares most sessions the search of their subscriptions.
  const core::amount length = queue_length(s) += more;
  if (!length.exceeds(queue_capacity(s) / 16)) return;
  end_due_suspensions(s, more);
  if (s.connects().out_of_step()) drop_unwanted_arrivals(s, arriving, t);
}

bool is_permitted_again(const settings& s, core::topic_user who, std::string_view filter) {
  if (!s.roles || !s.roles->enforced()) return true;
  const access::role_ptr role = who.user_name.empty()
                                    ? s.roles->find(s.roles->role_of({}))
                                    : present_role_of(s, who.user_name, std::string(who.client_id));
  return role && allows_filter(s, access::rights(role, who), filter) &&
         (!role->is_extended() || role_allows_filter(s, *role, who, filter));
}

// This connection goes on withholding the filter's messages, and the next one drops them.
bool end_suspension(client& c, std::string_view filter, reply_to reply, uint32_t& due) {
  client_host& s = c.owner();
  if (!c.login() || !c.login()->withheld()) return false;
  bool was_suspended = false;
  for (const withheld_filter& f : withheld_filters(s)) {
    if (f.filter != filter) continue;
    if (!mqtt::parse_shared(filter)) s.connects().set_out_of_step();
    c.login()->withheld()->end_report(f.placeholder);
    was_suspended = unsubscribe(s, f.placeholder, reply, due);
  }
  return was_suspended;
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
