#include "broker/modes/postgresql/inbox/writer/back_pressure.hpp"

#include <algorithm>
#include <utility>

namespace dunlin::inbox {

void back_pressure::committed(const std::vector<key>& lagging) {
  for (auto& [id, q] : queues_) q.writing = {};
  for (const key& id : lagging)
    if (queues_.try_emplace(id).second) {
      co_.home().count().publishers_held.add();
      has_news_ = true;
    }
}

// Whatever keeps a queue from moving must not stop its publishers for ever.
bool back_pressure::is_held(const key& id) const {
  const auto found = queues_.find(id);
  return found != queues_.end() && found->second.stood_ms < co_.node().limits().receiver_stall_ms();
}

// -- the filters of gates -------------------------------------------------------------------------

void back_pressure::note_receiver(const key& id, const std::shared_ptr<const receivers>& of_topic) {
  lag& q = queues_.at(id);
  for (const auto& l : of_topic->lookups) {
    const auto known = l->is_client ? q.filters.end() : q.filters.find(l->id);
    if (known != q.filters.end()) known->second.seen_ms = co_.home().now_ms();
    if (l->is_client ? q.gets_p2p : known != q.filters.end()) continue;
    const subscriber* s = l->find(id);
    if (!s || s->wants.options.qos == 0) continue;
    q.has_new_interests = has_news_ = true;
    q.gets_p2p = q.gets_p2p || l->is_client;
    if (l->is_client) continue;
    q.filters[l->id] = {{l->text, s->wants.options.no_local}, co_.home().now_ms()};
    by_lookup_[l->id].insert(id);
  }
}

void back_pressure::forget_former(const receivers& of_topic) {
  for (const auto& l : of_topic.lookups) {
    const auto listed = by_lookup_.find(l->id);
    if (l->is_client || listed == by_lookup_.end()) continue;
    std::vector<key> former;
    for (const key& id : listed->second)
      if (!l->find(id)) former.push_back(id);
    for (const key& id : former) forget_filter(id, l->id);
  }
}

void back_pressure::forget_filter(const key& id, const key& filter) {
  const auto listed = by_lookup_.find(filter);
  listed->second.erase(id);
  if (listed->second.empty()) by_lookup_.erase(listed);
  lag& q = queues_.at(id);
  q.filters.erase(filter);
  q.has_new_interests = has_news_ = true;
}

// Once a filter has lost its last subscriber and its route, its messages no longer come here.
void back_pressure::forget_unused_filters(const key& id) {
  constexpr uint64_t unused_ms = 30'000;
  std::vector<key> unused;
  for (const auto& [filter, known] : queues_.at(id).filters)
    if (co_.home().now_ms() >= known.seen_ms + unused_ms) unused.push_back(filter);
  for (const key& filter : unused) forget_filter(id, filter);
}

void back_pressure::report_interests(lag& q) {
  if (!q.gate || !std::exchange(q.has_new_interests, false)) return;
  gate_interests i{.gets_p2p = q.gets_p2p};
  for (const auto& [id, filter] : q.filters) i.filters.push_back(filter.what);
  q.gate->set_interests(std::move(i));
}

// -- publishers -----------------------------------------------------------------------------------

bool back_pressure::try_add(const key& id, uint64_t bytes) {
  lag& q = queues_.at(id);
  if (!q.has_room()) return false;
  const core::amount cost{1, bytes};
  q.room = q.room - cost;
  q.writing += cost;
  return true;
}

bool back_pressure::is_nearly_full(const key& id) const {
  const lagging_queue& q = queues_.at(id).last;
  return q.stored.exceeds(q.capacity - q.capacity / 16);
}

void back_pressure::await_room(const key& id, uint64_t source, std::function<void()> resume) {
  has_news_ = true;
  queues_.at(id).awaiting_room.push_back({source, std::move(resume)});
}

void back_pressure::hold(const key& id, const std::shared_ptr<core::held_rule>& rule) {
  has_news_ = true;
  if (const auto& gate = queues_.at(id).gate) gate->hold(rule);
}

void back_pressure::charge(const key& id, uint64_t source, const core::amount& cost,
                           completion_guard paid) {
  const auto found = queues_.find(id);
  if (found != queues_.end() && found->second.gate)
    found->second.gate->charge(source, cost, std::move(paid));
}

void back_pressure::dismiss(const key& id, uint64_t source) {
  const auto found = queues_.find(id);
  if (found == queues_.end()) return;
  lag& q = found->second;
  const auto own = std::ranges::find(q.awaiting_room, source, &waiter::source);
  if (own == q.awaiting_room.end()) return;
  own->resume();
  q.awaiting_room.erase(own);
}

// -- probes ---------------------------------------------------------------------------------------

void back_pressure::flush(const queue_limits& limits) {
  const uint64_t passed_ms = co_.home().now_ms() - probed_ms_;
  if (queues_.empty() || is_probing_ || passed_ms < probe_interval_ms) return;
  if (passed_ms < unawaited_probe_interval_ms && !has_news_ &&
      std::ranges::none_of(queues_, [](const auto& q) { return q.second.is_awaited(); }))
    return;
  std::vector<key> ids;
  ids.reserve(queues_.size());
  for (auto& [id, q] : queues_) {
    ids.push_back(id);
    forget_unused_filters(id);
    report_interests(q);
  }
  is_probing_ = true;
  has_news_ = false;
  auto done = co_.reply<std::vector<lagging_queue>>(
      [this, ids](const std::vector<lagging_queue>& found) { probed(ids, found); });
  co_.store().find_lagging_queues(std::move(ids), limits, std::move(done));
}

core::gate_life::facts back_pressure::facts_of(const lag& q, const lagging_queue& found) const {
  // The row has no count of the bytes that have left.
  const uint64_t drained = found.removed - std::min(found.removed, q.last.removed);
  const core::amount& stored = q.last.stored;
  return {.now_ms = co_.home().now_ms(),
          .length = found.stored,
          .capacity = found.capacity,
          .finished = found.stored.messages - std::min(found.stored.messages, found.unfinished),
          .sent = found.removed,
          .acknowledged = found.removed,
          .drained = {{drained, drained * stored.bytes / std::max<uint64_t>(stored.messages, 1)}},
          .is_away = found.is_away,
          // What waits for room in the writer is not in the length.
          .is_closed = !q.awaiting_room.empty() &&
                       found.stored.exceeds(found.capacity - found.capacity / 16)};
}

// False: the queue no longer sets the rate of its publishers.
bool back_pressure::update(lag& q, const lagging_queue& found, uint64_t step_ms) {
  const proto::Limits& limits = co_.node().limits();
  if (!q.life) {
    q.last = found;
    q.life.emplace(facts_of(q, found), core::gate_life::outlasts::if_it_slows);
  }
  core::queue_gate::sample s = q.life->measure(facts_of(q, found));
  s.nodes = static_cast<uint32_t>(std::max<int64_t>(
      std::ranges::count(co_.view().nodes, false, &postgresql::node_row::expelled), 1));
  if (!q.life->continues({q.is_awaited(), q.is_awaited()}, limits.receiver_stall_ms()) ||
      (found.is_away && limits.back_pressure() == proto::Limits::NONE))
    return false;

  q.stood_ms = s.drained.messages > 0 || found.is_away ? 0 : q.stood_ms + step_ms;
  q.last = found;
  // Every node may write once more before a probe shows what the others have written.
  q.room = (found.capacity - found.stored) / (uint64_t{2} * s.nodes) - q.writing;
  if (q.stood_ms >= limits.receiver_stall_ms()) {
    q.gate.reset();
  } else if (q.gate) {
    q.gate->report(s);
  } else {
    q.gate.emplace(co_.node().admission, gate_listing::receiver{found.name}, s);
    q.has_new_interests = true;
    report_interests(q);
  }
  return true;
}

void back_pressure::probed(const std::vector<key>& ids, const std::vector<lagging_queue>& found) {
  constexpr uint64_t step_max_ms = 100;  // an outage of the database does not count
  const uint64_t now_ms = co_.home().now_ms();
  const uint64_t step_ms = std::min(now_ms - std::exchange(probed_ms_, now_ms), step_max_ms);
  is_probing_ = false;
  std::vector<bool> lags(ids.size());
  for (const lagging_queue& f : found) lags[f.index] = update(queues_.at(ids[f.index]), f, step_ms);
  for (size_t i = 0; i < ids.size(); ++i) {
    lag& q = queues_.at(ids[i]);
    if (!lags[i] || !holds(ids[i]) || q.has_room())
      for (const waiter& w : std::exchange(q.awaiting_room, {})) w.resume();
    if (lags[i]) continue;
    while (!q.filters.empty()) forget_filter(ids[i], key(q.filters.begin()->first));
    queues_.erase(ids[i]);
  }
}

}  // namespace dunlin::inbox
