#include "broker/session/connect/suspensions.hpp"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/wall_clock.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/client.hpp"
#include "broker/session/connect/foreign_session.hpp"
#include "broker/session/connect/login_check.hpp"
#include "broker/session/connect/unwanted_messages.hpp"
#include "broker/session/subscriber/session_queue.hpp"
#include "broker/session/subscriber/shared_return.hpp"
#include "broker/session/subscriber/subscriptions.hpp"

namespace dunlin {
namespace {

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

}  // namespace

suspensions::suspensions(const client& c)
    : suspensions(c.owner(), c.login() ? c.login()->role() : nullptr, c.checked_user(), c.login()) {
}

suspensions::suspensions(client_host& s, const access::role_ptr& role, core::topic_user who,
                         login* l)
    : session_(s), login_(l) {
  std::vector<withheld_filter> all = withheld_filters(s);
  if (all.empty()) return;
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
      is_forbidden_ = is_forbidden_ || !is_allowed;
      ended_.push_back(std::move(f));
    } else if (is_allowed) {
      lacks_subscription_ = lacks_subscription_ || !is_whole;
      restored_.push_back(std::move(f));
    } else {
      lasting_.push_back(std::move(f));
    }
  }
}

void suspensions::prepare_return() {
  if (lacks_subscription_) session_.connects().set_out_of_step();
  end_withheld(session_, ended_);
  return_retransmissions(session_, lasting_);
}

void suspensions::begin() {
  for (const withheld_filter& f : restored_) restore_withheld(session_, f.placeholder);
  // A claim returns only so many messages.
  if (!restored_.empty() && session_.status().is_stored())
    session_.storage().return_set_aside(session_);
  if (login_) apply_placeholders();
}

void suspensions::review(client& c) {
  client_host& s = session_;
  if (!s.connection() || !login_) return;
  if (!ended_.empty()) {
    end_withheld(s, ended_);
    c.end_holding(false, false);
    s.ownership().delay_will(s);
    s.disconnect(departure::by_server,
                 is_forbidden_ ? mqtt::reason::not_authorized : mqtt::reason::administrative_action,
                 "its suspended subscription to " + ended_.front().filter + " has ended");
    return purge_queue(s);
  }
  const bool resumes = !restored_.empty() && !lacks_subscription_ && login_->withheld();
  if (lacks_subscription_) ask_to_subscribe_again(s);
  if (resumes) {
    login_->withheld()->take_queued();
    for (const withheld_filter& f : restored_) restore_withheld(s, f.placeholder);
  }
  apply_placeholders();
  if (!login_->withheld()) return;
  if (resumes) {
    login_->withheld()->return_to_queue();
    s.deliveries().begin_base();
    s.deliveries().pump();
    s.deliveries().update_flow();
  }
  c.check_keep_alive();  // sets the timer for the end of the suspensions
}

// From now on, the connection gets nothing through the session's suspended subscriptions.
void suspensions::apply_placeholders() {
  if (!login_->withheld() && withheld_filters(session_).empty()) return;
  if (!login_->withheld()) login_->set_withheld(std::make_unique<withheld_messages>(session_));
  login_->withheld()->read_filters();
  login_->check_deliveries();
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

bool is_automatic(const session_base& s, std::string_view filter) {
  const auto& all = s.node().in_force().topics.auto_subscribe;
  return std::any_of(all.begin(), all.end(), [&](const auto_subscription& a) {
    std::string made;
    return a.filter.expand(s.user(), {}, made) && made == filter;
  });
}

bool allows_filter(const settings& s, const access::rights& r, std::string_view filter) {
  return r.may_subscribe(filter).allowed && !(s.roles && s.roles->keeps_out(r.role(), filter));
}

bool role_allows_filter(const settings& s, const access::role& r, core::topic_user who,
                        std::string_view filter) {
  const auto own = std::make_shared<const access::role>(r.without_extension());
  return allows_filter(s, access::rights(own, who), filter);
}

}  // namespace dunlin
