#include "broker/routing/ingress.hpp"

#include <algorithm>

#include "broker/mqtt/properties.hpp"
#include "broker/operate/history/observer.hpp"
#include "broker/routing/router.hpp"

namespace dunlin {

ingress::behavior_type ingress::make_behavior() {
  return {[this](rules::inject& in) { return inject(in); },
          [this](const accepted& a) { answered(a); }};
}

mqtt::message_ptr ingress::make(const rules::inbound_message& m) {
  const std::string& shown = m.shown_topic.empty() ? m.topic : m.shown_topic;
  const bool bad = !mqtt::valid_topic_name(m.topic) || !mqtt::valid_topic_name(shown) ||
                   !mqtt::valid_utf8(m.topic) || !mqtt::valid_utf8(shown) ||
                   m.topic.size() > node_.limits().topic_bytes_max() ||
                   shown.size() > node_.limits().topic_bytes_max() ||
                   m.payload.size() > node_.limits().packet_bytes_max();
  if (bad) return {};
  std::string forwarded;
  if (!m.content_type.empty()) mqtt::append_content_type(m.content_type, forwarded);
  if (!m.response_topic.empty()) mqtt::append_response_topic(m.response_topic, forwarded);
  if (m.correlation_data) mqtt::append_correlation_data(*m.correlation_data, forwarded);
  for (const auto& [key, value] : m.user_properties)
    mqtt::append_user_property({key, value}, forwarded);
  mqtt::publish_properties props;
  props.forwarded = forwarded;
  if (node_.observer)
    props.forwarded = node_.observer->published(
        {.topic = shown, .id = m.id, .receiver = node_topology::p2p_target(m.topic)}, forwarded);
  props.message_expiry_interval = m.expiry_s;
  return mqtt::message::make({shown, m.payload, std::min<uint8_t>(m.qos, 2),
                              m.retain && node_.limits().retain_available(), props,
                              home().now_ms()});
}

caf::typed_response_promise<rules::injected> ingress::inject(rules::inject& in) {
  auto promise = make_response_promise<rules::injected>();
  const uint32_t id = ++last_job_;
  router& r = router::of_this_thread();
  job j{promise, std::vector<rules::injection>(in.messages.size(), rules::injection::met), 0};
  core::publisher from{.what = core::publisher::kind::rule,
                       .source = static_cast<uint32_t>(in.source)};
  if (!in.bridge.empty()) from.client_id = core::shared_text(in.bridge);
  if (in.pause)
    from.report = std::make_shared<delivery_report>(address(), id, rule_pause{std::move(in.pause)});
  uint32_t slot = 0;
  for (const auto& m : in.messages) {
    auto msg = make(m);
    if (!msg) {
      j.results[slot++] = rules::injection::invalid;
      continue;
    }
    core::shared_text route;
    if (!m.shown_topic.empty()) {
      route = core::shared_text(m.topic);
      msg->set_relabeled();
    }
    if (from.report) from.report->add(msg, slot);
    r.add(node_, {std::move(msg), slot++, std::move(route)});
  }
  j.answers_due = r.send_all(*this, node_, id, from) + (from.report ? 1 : 0);
  if (j.answers_due == 0)
    finish(j);
  else
    jobs_.emplace(id, std::move(j));
  return promise;
}

void ingress::answered(const accepted& a) {
  auto it = jobs_.find(a.read);
  if (it == jobs_.end()) return;
  job& j = it->second;
  for (const auto& f : a.refusals) {
    if (f.slot >= j.results.size()) continue;
    rules::injection& result = j.results[f.slot];
    if (f.code == mqtt::reason::success)
      j.received.push_back(f.slot);
    else if (f.code == refused_by_receiver)
      j.dropped.push_back(f.slot);
    else if (f.code != mqtt::reason::no_matching_subscribers)
      result = rules::injection::refused;
    else if (result != rules::injection::refused)
      result = rules::injection::no_receiver;
  }
  if (--j.answers_due > 0) return;
  finish(j);
  jobs_.erase(it);
}

void ingress::finish(job& j) {
  using rules::injection;
  for (const uint32_t slot : j.dropped)
    if (j.results[slot] != injection::refused) j.results[slot] = injection::rejected;
  for (const uint32_t slot : j.received) {
    if (j.results[slot] == injection::no_receiver) j.results[slot] = injection::met;
    if (j.results[slot] == injection::rejected) j.results[slot] = injection::partial;
  }
  // A pause begins at half of a queue. The other half is for the windows of a few rules or nodes.
  constexpr uint64_t windows_per_queue = 8;
  const proto::Limits& l = node_.limits();
  j.promise.deliver(rules::injected{std::move(j.results),
                                    l.queue_messages_max() / windows_per_queue,
                                    l.queue_bytes_max() / windows_per_queue});
}

}  // namespace dunlin
