#include "broker/routing/router.hpp"

#include <algorithm>

namespace dunlin {

publish_batch router::select_for_inboxes(const inbox_gate& gate) {
  publish_batch selected;
  std::shared_ptr<const core::route_table> routes;
  bool leased = true, wanted = false;
  std::string_view last_topic;
  for (const size_t to : touched_)
    for (publish_item& item : batches_[to]) {
      if (item.msg->qos() == 0) continue;
      if (!routes) {
        leased = gate.has_lease();
        routes = gate.routes.load();
      }
      if (const std::string_view topic = item.routed_to(); topic != last_topic) {
        last_topic = topic;
        wanted = routes->matches(topic) || !node_topology::p2p_target(topic).empty();
      }
      item.for_inboxes = wanted && item.delay_s == 0;
      if (item.for_inboxes || item.qos2_id != 0 || !leased) selected.items.push_back(item);
    }
  // Inboxes keep a publisher's order across topics, which belong to different shards.
  if (touched_.size() > 1) std::ranges::stable_sort(selected.items, {}, &publish_item::slot);
  if (!selected.items.empty() && routes->has_groups()) selected.routes = std::move(routes);
  return selected;
}

}  // namespace dunlin
