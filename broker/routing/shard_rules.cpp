// Outbound rules as receivers of a shard: which topics they have, and what they get of a message.
#include <algorithm>
#include <iterator>
#include <utility>

#include "base/utf8.hpp"
#include "base/wall_clock.hpp"
#include "broker/mqtt/properties.hpp"
#include "broker/routing/shard.hpp"
#include "rules/errors.hpp"
#include "rules/record.hpp"

namespace dunlin {
namespace {

std::string cause_of_refusal(const caf::error& e) {
  if (e.category() != rules::error_category) return caf::to_string(e);
  return std::string(rules::name(static_cast<rules::ec>(e.code())));
}

}  // namespace

void shard::route_to_rule(rule_target& r, const publish_item& item, const core::publisher& from) {
  if (r.condition && !conditions_.passes(r, item.msg, from)) return;
  outbox_.touch(r);
  if (batch_ms_ == 0) batch_ms_ = wall_clock_ms();
  const mqtt::message& m = *item.msg;
  rules::device_message d;
  d.topic = m.topic();
  d.payload = m.payload();
  d.client_id = from.client_id.view();
  // A name from a certificate or a token has not passed the MQTT decoder.
  if (const auto user = from.user_name.view();
      r.wants_user_names && user.size() <= UINT16_MAX && utf8_valid(user))
    d.user_name = user;
  d.qos = m.qos();
  d.retain = m.retain();
  d.born_ms = batch_ms_;
  if (m.expires_ms() != mqtt::message::never) d.expiry_s = m.remaining_expiry_s(home().now_ms());
  if (const std::string_view all = item.properties_for_rules(); !all.empty()) {
    const auto props = mqtt::parse_forwarded(all);
    if (props.content_type) d.content_type = *props.content_type;
    if (props.response_topic) d.response_topic = *props.response_topic;
    d.correlation_data = props.correlation_data;
    if (props.has_user_properties)
      mqtt::for_each_user_property(all, [&](const mqtt::user_property& p) {
        d.user_properties.emplace_back(p.key, p.value);
      });
  }
  r.add(d, item.slot, item.is_will || item.was_delayed);
}

void shard::bind(const bind_rule& b) {
  std::erase_if(rules_, [](const bound_rule& r) { return !r.who && !r.to->has_open_requests(); });
  auto at = std::ranges::find(rules_, b.rule, &bound_rule::who);
  if (at == rules_.end()) {
    if (b.filters.empty()) return;
    const auto ask = [this](const rules::outbound_actor& rule, rules::store s,
                            rule_target::done done) {
      request(rule, caf::infinite, std::move(s))
          .then([done](const rules::stored&) { done({}); },
                [done](const caf::error& e) { done(cause_of_refusal(e)); });
    };
    rules_.push_back(
        {b.rule, {}, std::make_unique<rule_target>(b.rule, b.id, home(), node_, outbox_, ask)});
    at = std::prev(rules_.end());
  }
  at->to->to_bridge = b.to_bridge;
  at->to->wants_user_names = b.wants_user_names;
  at->to->condition = b.condition;
  at->to->filtered = b.filtered;
  if (at->filters == b.filters) return;
  last_.valid = false;
  for (const auto& filter : at->filters) index_.remove(filter, at->to.get());
  for (const auto& filter : b.filters) index_.add(core::filter_ptr(filter), {at->to.get()});
  at->filters = b.filters;
  if (!b.filters.empty()) return;
  at->who = nullptr;
  at->to->unbind();
}

}  // namespace dunlin
