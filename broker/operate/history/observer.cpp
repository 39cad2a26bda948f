#include "broker/operate/history/observer.hpp"

#include <algorithm>
#include <utility>

#include "broker/mqtt/properties.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/operate/history/clocks.hpp"

namespace dunlin::operate {
namespace {

struct observed_properties {
  explicit observed_properties(std::string_view encoded) {
    if (encoded.empty()) return;
    mqtt::for_each_user_property(encoded, [this](const mqtt::user_property& p) {
      if (p.key == mqtt::message_id_key) has_id = true;
      if (p.key == "tracestate" && state.empty()) state = p.value;
      if (p.key == "traceparent" && !std::exchange(has_context, true))
        sampled = sampled_context(p.value);
    });
    if (sampled) sampled->state = state;
  }

  bool has_id = false, has_context = false;
  std::string_view state;
  std::optional<trace_context> sampled;
};

std::string usable_message_id(std::string_view given) {
  constexpr size_t bytes_max = 320;
  const bool is_usable = !given.empty() && given.size() <= bytes_max && mqtt::valid_utf8(given);
  return is_usable ? std::string(given) : random_hex_digits(32);
}

}  // namespace

bool observer::starts_trace() const {
  const double ratio = sample_ratio_;
  return ratio > 0 && static_cast<double>(random_id_bits() >> 11) < ratio * 0x1p53;
}

std::string_view observer::published(const origin& from, std::string_view properties) {
  const observed_properties given(properties);
  const bool is_selected = history_ && history_->selects_topic(from.topic);
  const bool is_root = !given.has_context && starts_trace();
  const bool is_sampled = spans_ && (given.sampled || is_root) && spans_->admits();
  if (!is_selected && !is_sampled && !given.has_id) return properties;

  static thread_local std::string changed;
  changed.clear();
  const int64_t now_us = wall_clock_us();
  const std::string id = usable_message_id(from.id);
  if (is_selected || is_sampled)
    mqtt::append_user_property({mqtt::message_id_key, id + '@' + std::to_string(now_us / 1000)},
                               changed);
  mqtt::append_forwarded_without(mqtt::message_id_key, properties, changed);
  if (is_selected) {
    const bool by_backend = from.publisher.empty();
    add_event(from.topic, id,
              {"published", by_backend ? "backend" : "client",
               by_backend ? from.receiver : from.publisher},
              history_recorder::priority::low);
  }
  if (!is_sampled) return changed;
  const std::string trace_id = is_root ? random_hex_digits(32) : "",
                    span_id = random_hex_digits(16);
  if (is_root)
    mqtt::append_user_property({"traceparent", "00-" + trace_id + '-' + span_id + "-01"}, changed);
  spans_->add({.name = "publish",
               .parent = given.sampled.value_or(trace_context{trace_id}),
               .id = span_id,
               .start_us = now_us,
               .topic = from.topic,
               .message_id = id,
               .client_id = from.publisher,
               .state = "published"});
  return changed;
}

void observer::delivered(std::string_view client_id, int64_t connected_ms, const core::tally& t) {
  using kind = core::delivery_step::kind;
  // The end of a session has an event of its own.
  const std::pair<std::string_view, uint64_t> drops[] = {{"expired", t.expired},
                                                         {"refused", t.refused},
                                                         {"queue_full", t.queue_full},
                                                         {"memory_full", t.memory_full},
                                                         {"slow_subscriber", t.slow_subscriber},
                                                         {"too_large", t.too_large},
                                                         {"not_connected", t.not_connected}};
  for (const auto& [reason, count] : drops) count_drops(client_id, reason, count);
  if (!t.steps) return;
  for (const core::delivery_step& d : *t.steps) {
    step s{.reason = d.reason, .client_id = client_id};
    if (d.what == kind::acknowledged) s.what = "acknowledged";
    if (d.what == kind::sent) {
      s.what = "sent";
      s.is_last = d.qos == 0;
      if (mqtt::message_id_of(d.msg->properties()).published_ms < connected_ms)
        s.reason = "predates_connection";
    }
    record(d.msg->topic(), d.msg->properties(), s);
  }
}

void observer::count_drops(std::string_view client_id, std::string_view reason, uint64_t count) {
  if (history_ && count > 0) history_->count_drops(client_id, reason, count);
}

void observer::record(std::string_view topic, std::string_view properties, const step& s) {
  if (!mqtt::has_message_id(properties)) return;
  const mqtt::message_id m = mqtt::message_id_of(properties);
  if (history_ && history_->selects_topic(topic))
    add_event(topic, m.id, s, history_recorder::priority::low);
  if (!spans_ || !s.is_last) return;
  const auto parent = observed_properties(properties).sampled;
  if (!parent || !spans_->admits()) return;
  spans_->add({.name = "deliver",
               .parent = *parent,
               .start_us = std::clamp<int64_t>(m.published_ms, 0, INT64_MAX / 1000) * 1000,
               .topic = topic,
               .message_id = m.id,
               .client_id = s.client_id,
               .state = s.what,
               .reason = s.reason,
               .has_failed = s.what == "dropped"});
}

std::string observer::properties_of(const command_facts& c, std::string_view properties) const {
  std::string out;
  if ((history_ && history_->selects_topic(c.topic)) || (spans_ && sampled_context(c.traceparent)))
    mqtt::append_user_property(
        {mqtt::message_id_key, std::string(c.id) + '@' + std::to_string(c.created_ms)}, out);
  mqtt::append_forwarded_without(mqtt::message_id_key, properties, out);
  return out;
}

void observer::record(const command_facts& c, const step& s) {
  // The outcome is what an operator looks for.
  using priority = history_recorder::priority;
  if (history_) add_event(c.topic, c.id, s, s.is_last ? priority::high : priority::medium);
  if (!spans_ || !s.is_last) return;
  auto parent = sampled_context(c.traceparent);
  if (parent) parent->state = c.tracestate;
  if (!(c.traceparent.empty() ? starts_trace() : parent.has_value()) || !spans_->admits()) return;
  const std::string own_trace = random_hex_digits(32);
  spans_->add(
      {.name = "command",
       .parent = parent.value_or(trace_context{own_trace}),
       .start_us = c.created_ms * 1000,
       .topic = c.topic,
       .message_id = c.id,
       .client_id = s.client_id,
       .state = s.what,
       .reason = s.reason,
       .has_failed = !s.reason.empty() || (s.what != "acknowledged" && s.what != "replied")});
}

void observer::add_event(std::string_view topic, std::string_view message_id, const step& s,
                         history_recorder::priority p) {
  if (!s.client_id.empty() && !history_->selects_client(s.client_id)) return;
  if (!history_->admits(p)) return;
  history_event e{.what = std::string(s.what),
                  .reason = std::string(s.reason),
                  .client_id = std::string(s.client_id),
                  .message_id = std::string(message_id),
                  .topic = std::string(topic)};
  if (s.session && s.client_id.empty()) e.session = *s.session;
  history_->add(std::move(e));
}

}  // namespace dunlin::operate
