#include "broker/modes/postgresql/inbox/writer/group_gates.hpp"

#include <algorithm>
#include <utility>

#include "broker/modes/postgresql/inbox/writer/back_pressure.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::inbox {

void group_gates::use_present_settings() {
  if (settings_.get() == &co_.node().in_force()) return;
  settings_ = co_.node().shared_settings();
  std::map<key, group> former = std::exchange(all_, {});
  for (const auto& [name, queue] : settings_->topics.shared_queues) {
    if (!queue.blocks) continue;
    for (const std::string& filter : queue.filters) {
      const std::string text = mqtt::shared_filter{name, filter}.text();
      const key id = group_key(text);
      all_.insert(former.extract(id));
      all_.try_emplace(id, co_.node().admission, text);
    }
  }
  is_due_ = true;
}

std::vector<key> group_gates::ids() {
  use_present_settings();
  std::vector<key> all;
  all.reserve(all_.size());
  for (const auto& [id, g] : all_) all.push_back(id);
  return all;
}

void group_gates::committed(const append_request& r) {
  for (const queue_change& c : r.groups) {
    const auto found = all_.find(c.id);
    if (found == all_.end()) continue;
    group& g = found->second;
    g.unprobed += {1, c.pack.size()};
    is_due_ = is_due_ || g.unprobed.reaches(g.unprobed_max);
  }
}

void group_gates::flush(const queue_limits& limits) {
  constexpr uint64_t interval_ms = 250, listed_interval_ms = 50;
  use_present_settings();
  if (all_.empty() || is_probing_) return;
  const uint64_t passed_ms = co_.home().now_ms() - probed_ms_;
  const auto is_listed = [](const auto& g) { return g.second.gate.is_listed(); };
  if (!is_due_ && passed_ms < interval_ms &&
      (passed_ms < listed_interval_ms || std::ranges::none_of(all_, is_listed)))
    return;
  is_probing_ = true;
  is_due_ = false;
  for (auto& [id, g] : all_) g.unprobed = {};
  const std::vector<key> asked = ids();
  co_.store().find_room_of_groups(
      asked, limits,
      co_.reply<std::vector<group_room>>(
          [this, asked](const std::vector<group_room>& found) { probed(asked, found); }));
}

void group_gates::probed(const std::vector<key>& ids, const std::vector<group_room>& found) {
  is_probing_ = false;
  probed_ms_ = co_.home().now_ms();
  const auto nodes = static_cast<uint32_t>(std::max<int64_t>(
      std::ranges::count(co_.view().nodes, false, &postgresql::node_row::expelled), 1));
  for (const group_room& f : found) {
    const auto known = all_.find(ids[f.index]);
    if (known == all_.end()) continue;
    group& g = known->second;
    g.unprobed_max = f.room / (uint64_t{2} * nodes);
    g.gate.update({.now_ms = probed_ms_,
                   .length = f.length,
                   .room = f.room,
                   .removed = f.removed,
                   .is_paced = pressure_.holds(known->first),
                   .nodes = nodes});
    is_due_ = is_due_ || (g.unprobed.messages > 0 && g.unprobed.reaches(g.unprobed_max));
  }
}

}  // namespace dunlin::inbox
