#include "broker/routing/router.hpp"

#include <algorithm>
#include <utility>

#include "broker/mqtt/properties.hpp"
#include "broker/routing/control_character_report.hpp"

namespace dunlin {

bool router::reaches_inboxes(const node_topology& n, std::string_view topic) {
  return n.inboxes->has_lease() && !mqtt::find_control_character(topic) &&
         (!node_topology::p2p_target(topic).empty() || n.inboxes->routes.load()->matches(topic));
}

std::optional<char32_t> router::split_control_properties(publish_item& item) {
  const auto found = mqtt::find_control_property(item.msg->properties());
  if (auto copy = found ? mqtt::without_control_properties(*item.msg) : mqtt::message_ptr()) {
    item.attachment = core::shared_text(item.msg->properties());
    item.msg = std::move(copy);
  }
  return found;
}

void router::report_omitted(const core::publisher& from) {
  for (const char32_t c : std::exchange(omitted_, {}))
    if (net::reactor* home = net::reactor::current())
      report_control_character(*home, from, c, character_place::property);
}

void router::copy_if_ordered(const node_topology& n, publish_item& item) {
  const std::string_view topic = item.routed_to();
  const auto matches = [topic](const std::string& filter) { return mqtt::matches(filter, topic); };
  if (item.delay_s != 0 || !node_topology::p2p_target(topic).empty() ||
      std::ranges::none_of(n.ordered_filters, matches))
    return;
  ordered_.push_back(item);
  item.skips_rules = true;
}

bool router::select_for_inboxes(const node_topology& n) {
  const inbox_gate& gate = *n.inboxes;
  bool checked = false, leased = true, wanted = false;
  std::string_view last_topic;
  for (const size_t to : touched_)
    for (publish_item& item : batches_[to]) {
      if (item.msg->qos() == 0) continue;
      if (!std::exchange(checked, true)) {
        leased = gate.has_lease();
        if (routes_.get() != gate.latest_routes) routes_ = gate.routes.load();
      }
      const std::string_view topic = item.routed_to();
      if (to >= n.shards.size()) {  // point-to-point
        item.for_inboxes = true;
      } else if (item.delay_s == 0 && routes_->may_match(topic)) {
        if (std::exchange(last_topic, topic) != topic)
          wanted = routes_->matches(topic) && !mqtt::find_control_character(topic);
        item.for_inboxes = wanted;
      }
      if (item.for_inboxes || !leased)
        for_inboxes_.push_back(item);
      else if (item.qos2_id != 0)
        for_inboxes_.emplace_back(item).only_receipt = true;
    }
  // Inboxes keep a publisher's order across topics, which belong to different shards.
  if (touched_.size() > 1) std::ranges::stable_sort(for_inboxes_, {}, &publish_item::slot);
  return !for_inboxes_.empty();
}

}  // namespace dunlin
