#include "broker/routing/node_context.hpp"

#include "base/wall_clock.hpp"
#include "broker/mqtt/control_characters.hpp"
#include "broker/operate/history/observer.hpp"

namespace dunlin {

core::store_space routing_context::disk_space() const {
  if (!queues || in_force().has_queue_cap()) return {};
  return {.used = {disk->count().waiting.load(std::memory_order_relaxed),
                   disk->count().waiting_bytes.load(std::memory_order_relaxed)},
          .limit = {core::unlimited.messages, disk->space_max()}};
}

void node_context::put(settings s) {
  mqtt::forwards_control_characters = s.mqtt.forward_control_characters();
  s.observes = observer != nullptr;
  s.inspects_publish = s.observes || s.topics.rewrite;
  const auto next = std::make_shared<const settings>(std::move(s));
  const settings_ptr before = replace(next);
  guard.apply(next->guard);
  // A reactor may be reading the former settings in the turn that it is in: each lets go of them in
  // its next one.
  for (auto* r : reactors) r->post([before] {});
}

void trace_no_subscriber(routing_context& n, const core::publisher& from, const publish_item& item,
                         uint64_t now_ms) {
  const auto t = n.traces.find(from.client_id.view(), now_ms);
  if (!t) return;
  operate::trace_event e;
  e.at_ms = wall_clock_ms();
  e.what = "dropped";
  e.reason = "no_subscriber";
  e.topic = item.routed_to();
  e.qos = item.msg->qos();
  t->record(std::move(e), now_ms);
}

void observe_no_subscriber(const routing_context& n, const publish_item& item) {
  const std::string_view to = node_topology::p2p_target(item.routed_to());
  if (to.empty() && item.msg->retain()) return;  // it is stored
  const bool bypasses_inboxes = n.inboxes && !item.for_inboxes;
  // The copy from another node: an inbox may have the message.
  if (!to.empty() && bypasses_inboxes && item.msg->qos() > 0) return;
  // The database is not asked about QoS 0, so the client may have an offline session there.
  const std::string_view absent = bypasses_inboxes ? "not_connected" : "no_session";
  if (!to.empty()) n.observer->count_drops(to, absent, 1);
  n.observer->record(item.msg->topic(), item.msg->properties(),
                     {.reason = to.empty() ? "no_subscriber" : absent, .client_id = to});
}

}  // namespace dunlin
