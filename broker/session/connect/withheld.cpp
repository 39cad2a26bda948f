#include "broker/session/connect/withheld.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/client_host.hpp"
#include "broker/session/subscriber/session_queue.hpp"
#include "broker/session/subscriber/subscriptions.hpp"

namespace dunlin {
namespace {

// purge_inbox() in broker/modes/postgresql/sql/functions/purge.sql knows it too.
constexpr std::string_view withheld_prefix = "$withheld/";
constexpr int64_t withheld_ms = int64_t{24} * 3'600'000;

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

std::string placeholder_of_group(session_base& s, std::string_view filter) {
  if (!mqtt::parse_shared(filter)) return {};
  for (const auto& [text, subscription] : s.state().subscriptions())
    if (withheld_group(text.view()) == filter) return std::string(text.view());
  return {};
}

bool has_room_to_withhold(session_base& s, size_t lost_subscriptions) {
  const core::amount length = queue_length(s);
  if (length.messages == 0 && s.state().to_client.in_flight() == 0) return false;
  return !s.node().in_force().has_queue_cap() || !length.exceeds(queue_capacity(s) / 2) ||
         lost_subscriptions + withheld_filters(s).size() == s.state().subscriptions().size();
}

void withhold(session_base& s, std::string_view filter) {
  const std::string placeholder = std::string(withheld_prefix) +
                                  std::to_string(wall_clock_ms() + withheld_ms) + '/' +
                                  std::string(filter);
  if (placeholder.size() > UINT16_MAX) return;  // no storage takes it
  core::subscription kept;
  if (mqtt::parse_shared(filter)) kept = s.state().subscriptions().find(filter)->second;
  kept.options.retain_handling = 2;
  add_subscription(s, core::filter_ptr(placeholder), kept, {});
  log::warn(
      "messages_withheld",
      {{"client_id", s.client_id()}, {"filter", filter}, {"queued", queue_length(s).messages}});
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

std::unique_ptr<withheld_messages> withheld_messages::begin(client_host& s) {
  std::vector<withheld_filter> all = withheld_filters(s);
  if (all.empty()) return nullptr;
  return std::make_unique<withheld_messages>(s, std::move(all));
}

int64_t withheld_messages::until_ms() const {
  return std::ranges::min_element(filters_, {}, &withheld_filter::until_ms)->until_ms;
}

void withheld_messages::take(const core::delivery& d) {
  // Of a group's messages, those stay with the member that were in flight at QoS 2.
  const auto matches = [&d](const withheld_filter& f) {
    if (const auto shared = mqtt::parse_shared(f.filter))
      return mqtt::matches(shared->filter, d.msg->topic());
    return d.share == 0 && mqtt::matches(f.filter, d.msg->topic());
  };
  if (d.qos == 0 || std::ranges::none_of(filters_, matches)) return;
  core::delivery copy{
      .msg = d.msg, .subscription_ids = d.subscription_ids, .qos = d.qos, .retain = d.retain};
  if (session_.status().is_stored() && session_.storage().set_aside(session_, copy)) return;
  taken_.push_back(std::move(copy));
}

void withheld_messages::return_to_queue() {
  client_host& s = session_;
  if (s.status().is_stored()) s.storage().return_set_aside(s);
  if (taken_.empty()) return;
  for (core::delivery& d : taken_) d.exempt = true;  // the queue had room for them
  s.home().count().published.add(taken_.size());
  s.status().arriving.fetch_add(static_cast<uint32_t>(taken_.size()));
  deliver all{.items = std::move(taken_)};
  s.deliveries().enqueue(all, false);
}

void ask_to_subscribe_again(session_base& s) {
  s.send(&s, disconnect_client{.code = mqtt::reason::administrative_action,
                               .why = "a withheld subscription is allowed again, or has ended",
                               .delays_will = true});
}

}  // namespace dunlin
