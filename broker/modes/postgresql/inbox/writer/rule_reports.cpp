#include "broker/modes/postgresql/inbox/writer/rule_reports.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace dunlin::inbox {
namespace {

// While no queue is long, the database is asked each time that the rules have added this share of
// a queue's limit.
constexpr uint64_t probes_per_queue = 64;
constexpr uint64_t probe_again_ms = 50;
constexpr size_t known_backlogs_max = 100'000;  // over: all are forgotten, and pause the rules anew

}  // namespace

void rule_reports::appended(const std::vector<placement>& all, const append_result& result,
                            const queue_limits& limits) {
  limits_ = limits;
  const absl::flat_hash_map<int64_t, uint32_t> taken(result.short_of_room.begin(),
                                                     result.short_of_room.end());
  absl::flat_hash_map<const delivery_report*, waiting> by_report;
  bool has_backlog = false;
  for (const placement& p : all) {
    const auto full = taken.find(p.queue);
    p.report->note(p.slot, full == taken.end() || p.index < full->second);
    if (!p.report->is_of_rule()) continue;
    waiting& w = by_report[p.report.get()];
    w.pause = p.report->pause();
    w.added[p.id] += {1, p.bytes};
    unprobed_.insert(p.id);
    has_backlog = has_backlog || backlogs_.contains(p.id) || pressure_.holds(p.id);
    ++messages_;
    bytes_ += p.bytes;
  }
  core::amount least{limits.messages_max, limits.bytes_max};
  for (const group_capacity& g : limits.groups)
    least = {std::min(least.messages, g.most.messages), std::min(least.bytes, g.most.bytes)};
  if (!has_backlog && messages_ < least.messages / probes_per_queue &&
      bytes_ < least.bytes / probes_per_queue && unprobed_.size() < known_backlogs_max)
    return;
  for (auto& [report, w] : by_report) next_.push_back(std::move(w));
  if (!is_probing_) probe();
}

void rule_reports::probe() {
  is_probing_ = !next_.empty();
  if (!is_probing_) return;
  probing_ = std::exchange(next_, {});
  for (const waiting& w : probing_) {
    for (const auto& [id, cost] : w.added) unprobed_.insert(id);
    for (const auto& [id, rule] : w.held_by) unprobed_.insert(id);
  }
  const std::vector<key> ids(unprobed_.begin(), unprobed_.end());
  unprobed_.clear();
  messages_ = bytes_ = 0;
  co_.store().find_long_queues(
      ids, limits_,
      co_.reply<std::vector<queue_progress>>(
          [this, ids](const std::vector<queue_progress>& found) { probed(ids, found); }));
}

void rule_reports::probed(const std::vector<key>& ids, const std::vector<queue_progress>& found) {
  const uint64_t now_ms = co_.home().now_ms();
  absl::flat_hash_map<key, backlog> still;
  absl::flat_hash_set<key> moving;
  for (const queue_progress& q : found) {
    const key& id = ids[q.index];
    const auto known = backlogs_.find(id);
    const bool stands = known != backlogs_.end() && known->second.removed == q.removed;
    const backlog b = stands ? known->second : backlog{q.removed, now_ms};
    still.emplace(id, b);
    if (now_ms - b.since_ms < co_.node().limits().receiver_stall_ms()) moving.insert(id);
  }
  if (backlogs_.size() > known_backlogs_max) backlogs_.clear();
  for (const key& id : ids) backlogs_.erase(id);
  backlogs_.insert(still.begin(), still.end());
  const bool has_new = !next_.empty();
  const auto holds = [&](const key& id) { return moving.contains(id) || pressure_.holds(id); };
  for (waiting& w : std::exchange(probing_, {})) {
    for (const auto& [id, cost] : w.added)
      if (holds(id)) w.held_by[id] = std::make_shared<core::held_rule>(w.pause.hold, cost);
    absl::erase_if(w.held_by, [&](const auto& i) {
      if (pressure_.holds(i.first)) pressure_.hold(i.first, i.second);
      return i.second->is_released() || !holds(i.first);
    });
    if (!w.held_by.empty()) next_.push_back({{}, {}, std::move(w.held_by)});
  }
  if (has_new || next_.empty()) return probe();
  is_probing_ = false;
  if (std::exchange(has_timer_, true)) return;
  co_.after(probe_again_ms, [this] {
    has_timer_ = false;
    if (!is_probing_) probe();
  });
}

}  // namespace dunlin::inbox
