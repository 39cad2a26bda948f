#include "broker/routing/ingress.hpp"

#include <algorithm>
#include <map>

#include "broker/mqtt/properties.hpp"
#include "broker/operate/history/observer.hpp"
#include "broker/routing/admission/admission.hpp"
#include "broker/routing/admission/gate_table.hpp"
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
                   (!m.shown_topic.empty() && mqtt::find_control_character(shown)) ||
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
  if (in.pause && (waiting_.contains(in.source) || waits_for_admission(in))) {
    std::deque<waiting_batch>& batches = waiting_[in.source];
    batches.push_back({std::move(in), promise, home().now_ms()});
  } else {
    route(in, promise);
  }
  return promise;
}

std::vector<gate_ptr> ingress::blocked_gates(const rules::inject& in,
                                             const rules::inbound_message& m) const {
  std::vector<gate_ptr> gates;
  const auto table =
      m.qos > 0 && node_.admission.has_gates() ? node_.admission.table.load() : nullptr;
  if (!table || !mqtt::valid_topic_name(m.topic)) return gates;
  table->match(m.topic, in.bridge, gates);
  // As in shard::takes(), a rule gets the message if exactly one of the two is a bridge.
  std::erase_if(gates, [&](const gate_ptr& g) {
    return !g->is_blocked || (g->is_rule && g->is_bridge != in.bridge.empty());
  });
  table->remove_filtering(m.payload, gates);
  return gates;
}

// True: it has asked the blocked gates, and gets an `accepted` when all have granted the batch.
bool ingress::waits_for_admission(const rules::inject& in) {
  std::map<uint64_t, core::amount> costs;  // by gate
  for (const rules::inbound_message& m : in.messages)
    for (const gate_ptr& g : blocked_gates(in, m))
      costs[g->id] += {1, m.topic.size() + m.payload.size()};
  if (costs.empty()) return false;
  asking_.emplace(++last_job_, in.source);
  node_.admission.post([costs = std::move(costs), source = in.source,
                        granted = remote_rule_pause(address(), last_job_).hold](admission& a) {
    for (const auto& [gate, cost] : costs) a.charge(gate, source, cost, [granted](bool) {});
  });
  return true;
}

void ingress::route_admitted(uint64_t source) {
  std::deque<waiting_batch>& batches = waiting_.at(source);
  do {
    waiting_batch& first = batches.front();
    route(first.what, first.promise, (home().now_ms() - first.since_ms) / 1000);
    batches.pop_front();
  } while (!batches.empty() && !waits_for_admission(batches.front().what));
  if (batches.empty()) waiting_.erase(source);
}

void ingress::route(rules::inject& in, const caf::typed_response_promise<rules::injected>& promise,
                    uint64_t waited_s) {
  const bool is_admitted = bool{in.pause};
  const uint32_t id = ++last_job_;
  router& r = router::of_this_thread();
  job j{promise, std::vector<rules::injection>(in.messages.size(), rules::injection::met), 0};
  core::publisher from{.what = core::publisher::kind::rule,
                       .source = static_cast<uint32_t>(in.source)};
  if (!in.bridge.empty()) from.client_id = core::shared_text(in.bridge);
  if (in.pause || in.reports_drops)
    from.report = std::make_shared<delivery_report>(address(), id, rule_pause{std::move(in.pause)});
  uint32_t slot = 0;
  for (auto& m : in.messages) {
    if (m.expiry_s.value_or(0) > 0) {  // as in rules::expired(), an expiry of 0 passes
      if (waited_s >= *m.expiry_s) {
        j.results[slot++] = rules::injection::no_receiver;
        continue;
      }
      *m.expiry_s -= static_cast<uint32_t>(waited_s);
    }
    auto msg = make(m);
    if (!msg) {
      j.results[slot++] = rules::injection::invalid;
      continue;
    }
    if (!is_admitted && refuse_if_blocked(blocked_gates(in, m))) {
      home().count().published.add();
      home().count().refused.add();
      j.results[slot++] = rules::injection::refused;
      continue;
    }
    core::shared_text route;
    if (!m.shown_topic.empty()) {
      route = core::shared_text(m.topic);
      msg->set_relabeled(!node_context::p2p_target(m.topic).empty());
    }
    publish_item item{std::move(msg), slot++, std::move(route)};
    r.omit_control_properties(item);
    if (from.report) from.report->add(item.msg, item.slot);
    r.add(node_, std::move(item));
  }
  j.answers_due = r.send_all(*this, node_, id, from) + (from.report ? 1 : 0);
  if (j.answers_due == 0)
    finish(j);
  else
    jobs_.emplace(id, std::move(j));
}

void ingress::answered(const accepted& a) {
  if (const auto asked = asking_.extract(a.read)) return route_admitted(asked.mapped());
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
    else if (f.code == mqtt::reason::topic_name_invalid)
      result = rules::injection::invalid;
    else if (f.code != mqtt::reason::no_matching_subscribers)
      result = rules::injection::refused;
    else if (result != rules::injection::refused && result != rules::injection::invalid)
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
