#include "broker/session/connect/withheld.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/log.hpp"
#include "base/recent_troubles.hpp"
#include "base/wall_clock.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/connect/changed_rights.hpp"
#include "broker/session/session.hpp"
#include "broker/session/subscriber/session_queue.hpp"
#include "broker/session/subscriber/subscriptions.hpp"

namespace dunlin {
namespace {

// purge_inbox() in broker/modes/postgresql/sql/functions/purge.sql knows it too.
constexpr std::string_view withheld_prefix = "$withheld/";
constexpr int64_t withheld_ms = int64_t{24} * 3'600'000;

bool fits_into_queue(session_base& s, const core::amount& length) {
  return !length.exceeds(queue_capacity(s)) ||
         (s.status().is_stored() && s.storage().takes_long_queue(s, length));
}

uint64_t unfinished_messages(session_base& s) {
  return queue_length(s).messages + s.state().to_client.in_flight();
}

}  // namespace

std::optional<withheld_filter> withheld_filter::parse(std::string_view subscription) {
  if (!subscription.starts_with(withheld_prefix)) return std::nullopt;
  const std::string_view rest = subscription.substr(withheld_prefix.size());
  const size_t slash = rest.find('/');
  if (slash == std::string_view::npos) return std::nullopt;
  const std::string_view until = rest.substr(0, slash);
  int64_t until_ms = 0;
  if (std::from_chars(until.data(), until.data() + until.size(), until_ms).ec != std::errc{})
    return std::nullopt;
  return withheld_filter{std::string(subscription), std::string(rest.substr(slash + 1)), until_ms};
}

std::string_view withheld_group(std::string_view subscription) {
  const auto f = withheld_filter::parse(subscription);
  if (!f || !mqtt::parse_shared(f->filter)) return {};
  return subscription.substr(subscription.size() - f->filter.size());
}

bool crowds_out_others(session_base& s, core::amount set_aside) {
  set_aside += queue_length(s);
  if (s.state().expiry_s() == 0 ||
      fits_into_queue(s, {2 * set_aside.messages, 2 * set_aside.bytes}))
    return false;
  const auto& all = s.state().subscriptions();
  size_t suspended = 0;
  for (const withheld_filter& f : withheld_filters(s)) suspended += all.contains(f.filter) ? 2 : 1;
  return suspended < all.size();
}

bool withhold(session_base& s, std::string_view filter) {
  const std::string placeholder = std::string(withheld_prefix) +
                                  std::to_string(wall_clock_ms() + withheld_ms) + '/' +
                                  std::string(filter);
  if (placeholder.size() > UINT16_MAX) return false;  // no storage takes it
  core::subscription kept;
  if (mqtt::parse_shared(filter)) kept = s.state().subscriptions().find(filter)->second;
  kept.options.retain_handling = 2;
  add_subscription(s, core::filter_ptr(placeholder), kept, {});
  log::warn(
      "messages_withheld",
      {{"client_id", s.client_id()}, {"filter", filter}, {"queued", queue_length(s).messages}});
  return true;
}

void restore_withheld(client_host& s, std::string_view placeholder) {
  if (const std::string_view shared = withheld_group(placeholder); !shared.empty()) {
    const core::subscription kept = s.state().subscriptions().find(placeholder)->second;
    add_subscription(s, core::filter_ptr(shared), kept, {});
  }
  uint32_t replies = 0;
  unsubscribe(s, placeholder, {}, replies);
}

std::vector<withheld_filter> withheld_filters(session_base& s) {
  std::vector<withheld_filter> all;
  for (const auto& [text, subscription] : s.state().subscriptions())
    if (auto f = withheld_filter::parse(text.view())) all.push_back(std::move(*f));
  return all;
}

withheld_messages::withheld_messages(client_host& s)
    : session_(s), admitted_(unfinished_messages(s)) {}

void withheld_messages::read_filters() {
  filters_.clear();
  awaits_review_ = false;
  for (withheld_filter& f : withheld_filters(session_)) {
    const auto shared = mqtt::parse_shared(f.filter);
    std::string topics(shared ? shared->filter : f.filter);
    const uint32_t share = shared ? core::share_of(shared->group, shared->filter) : 0;
    auto report = hold_trouble(
        {"access",
         "the subscription " + f.filter + " of client " + std::string(session_.client_id()) +
             " is suspended",
         "its role forbids it; if that is a mistake, correct the role and reload within a day"});
    filters_.push_back({std::move(f), std::move(topics), share, std::move(report)});
  }
}

void withheld_messages::end_report(std::string_view placeholder) {
  for (suspension& f : filters_)
    if (f.placeholder == placeholder) f.report.reset();
}

int64_t withheld_messages::until_ms() const {
  int64_t first = INT64_MAX;
  for (const suspension& f : filters_) first = std::min(first, f.until_ms);
  return first;
}

bool withheld_messages::holds(const core::delivery& d) const {
  const auto any = [this](const auto& applies) { return std::ranges::any_of(filters_, applies); };
  if (d.share != 0)
    return any([&](const suspension& f) { return f.share == core::group_share(d.share); });
  if (node_context::is_p2p(*d.msg)) return false;
  // Its topic does not tell which subscription has matched it.
  if (d.msg->is_relabeled())
    return any([&](const suspension& f) { return (f.share != 0) == d.of_group; });
  const std::string_view topic = d.msg->topic();
  // A message of a group becomes the member's own when it is set aside.
  const auto matches = [&](const suspension& f) {
    return (f.share != 0 || !d.of_group) && mqtt::matches(f.topics, topic);
  };
  if (!any(matches)) return false;
  return std::ranges::none_of(session_.state().subscriptions(), [&](const auto& entry) {
    const std::string_view text = entry.first.view();
    const auto shared = mqtt::parse_shared(text);
    return shared.has_value() == d.of_group &&
           mqtt::matches(shared ? shared->filter : text, topic) &&
           !any([text](const suspension& f) { return f.filter == text; });
  });
}

void withheld_messages::take(const core::delivery& d) {
  client_host& s = session_;
  if (d.qos == 0 || s.state().expiry_s() == 0 || !holds(d)) return;
  core::amount length = set_aside_;
  length += {1, d.msg->footprint()};
  if (!awaits_review_ && crowds_out_others(s, length)) {
    awaits_review_ = true;
    review_suspensions_soon(s);
  }
  if (length.messages > admitted_ && !fits_into_queue(s, length)) return;
  set_aside_ = length;
  core::delivery copy{
      .msg = d.msg, .subscription_ids = d.subscription_ids, .qos = d.qos, .retain = d.retain};
  if (s.status().is_stored() && s.storage().set_aside(s, copy)) return;
  taken_.push_back(std::move(copy));
}

void withheld_messages::take_queued() {
  if (set_aside_.messages == 0 || !has_local_queue(session_)) return;
  core::tally t;
  const auto takes = [this](const core::delivery& d) {
    take(d);
    return holds(d);
  };
  session_.state().to_client.refuse_unsent(takes, t);
  session_.deliveries().count(t);
}

void withheld_messages::return_to_queue() {
  client_host& s = session_;
  if (set_aside_.messages == 0) return;
  admitted_ = std::exchange(set_aside_, {}).messages + unfinished_messages(s);
  if (s.status().is_stored()) s.storage().return_set_aside(s);
  if (taken_.empty()) return;
  for (core::delivery& d : taken_) d.exempt = true;  // the queue had room for them
  s.home().count().published.add(taken_.size());
  s.status().arriving.fetch_add(static_cast<uint32_t>(taken_.size()));
  deliver all{.items = std::exchange(taken_, {})};
  s.deliveries().enqueue(all, false);
}

void review_suspensions_soon(session_base& s) {
  s.send(&s, session_task{[](session& self) { review_suspensions(self, self.client_side()); }});
}

void ask_to_subscribe_again(session_base& s) {
  s.send(&s, disconnect_client{.code = mqtt::reason::administrative_action,
                               .why = "a withheld subscription is allowed again, or has ended",
                               .delays_will = true});
}

}  // namespace dunlin
