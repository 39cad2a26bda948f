#include "broker/routing/node_context.hpp"

#include "base/wall_clock.hpp"

namespace dunlin {

void node_context::put(settings s) {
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

}  // namespace dunlin
