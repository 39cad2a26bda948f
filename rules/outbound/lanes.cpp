#include "rules/outbound/lanes.hpp"

#include <algorithm>

namespace dunlin::rules {

lane& lanes::lane_of(uint64_t key) {
  auto& slot = all_[key];
  if (!slot) {
    slot = std::make_unique<lane>();
    slot->key = key;
  }
  return *slot;
}

void lanes::add(uint64_t key, message_ref ref, size_t bytes, time_point now) {
  lane& l = lane_of(key);
  if (l.messages.empty()) l.since = std::min(now, previous_batch_);
  l.messages.push_back(ref);
  l.bytes += bytes;
  list(l);
}

void lanes::list(lane& l) {
  if (!open(l) || l.ready) return;
  if (full(l)) {
    l.ready = true;
    ready_.push_back(&l);
  } else if (!l.waiting) {
    l.waiting = true;
    waiting_.push_back({l.since, &l});
  }
}

lane* lanes::next(time_point now) {
  while (!ready_.empty()) {
    auto* l = ready_.front();
    ready_.pop_front();
    l->ready = false;
    if (open(*l)) return l;
    drop_if_empty(*l);
  }
  prune();
  if (waiting_.empty() || waiting_.front().since + options_.linger > now) return nullptr;
  auto* l = waiting_.front().who;
  waiting_.pop_front();
  l->waiting = false;
  return l;
}

// Removes the lanes at the front that do not wait any more: they are empty, have a batch in flight,
// or were full and sent meanwhile (the messages that are in them now have their own time to wait).
void lanes::prune() {
  while (!waiting_.empty()) {
    auto [since, l] = waiting_.front();
    if (open(*l) && l->since == since) return;
    waiting_.pop_front();
    l->waiting = false;
    list(*l);
    drop_if_empty(*l);
  }
}

void lanes::taken(lane& from, uint32_t count, time_point now) {
  from.since = previous_batch_ = now;
  from.limited -= std::min(from.limited, count);
  list(from);
  drop_if_empty(from);
  prune();
}

void lanes::answered(lane& from, time_point now) {
  --from.in_flight;
  if (options_.one_in_flight && !from.messages.empty() && !from.ready) {
    // The messages that came meanwhile have waited long enough.
    from.ready = true;
    ready_.push_back(&from);
  } else {
    list(from);
  }
  drop_if_empty(from);
}

void lanes::give_back(lane& to, const std::vector<message_ref>& messages, size_t bytes) {
  auto half = std::max<uint32_t>(1, static_cast<uint32_t>(messages.size()) / 2);
  to.batch_max = to.limited > 0 ? std::min(to.batch_max, half) : half;
  to.limited += static_cast<uint32_t>(messages.size());
  to.messages.insert(to.messages.begin(), messages.begin(), messages.end());
  to.bytes += bytes;
  to.accepted = 0;
  has_limits_ = true;
}

void lanes::lift_limits() {
  if (!std::exchange(has_limits_, false)) return;
  for (const auto& [key, l] : all_) l->limited = 0;
}

void lanes::put_back(uint64_t key, const std::vector<message_ref>& messages, size_t bytes) {
  if (messages.empty()) return;
  lane& l = lane_of(key);
  l.messages.insert(l.messages.begin(), messages.begin(), messages.end());
  l.bytes += bytes;
  if (open(l) && !std::exchange(l.ready, true)) ready_.push_back(&l);
}

void lanes::accepted(lane& from) {
  constexpr uint32_t doubles_after = 4;
  from.failures = 0;
  if (from.limited > 0 && ++from.accepted % doubles_after == 0)
    from.batch_max = std::min(from.batch_max * 2, from.limited);
}

std::vector<message_ref> lanes::messages() const {
  std::vector<message_ref> all;
  for (const auto& [key, l] : all_) all.insert(all.end(), l->messages.begin(), l->messages.end());
  return all;
}

bool lanes::empty() const {
  return std::ranges::all_of(all_, [](const auto& l) { return l.second->messages.empty(); });
}

lanes::time_point lanes::due() const {
  if (!ready_.empty()) return time_point::min();
  return waiting_.empty() ? time_point::max() : waiting_.front().since + options_.linger;
}

void lanes::drop_if_empty(lane& l) {
  if (l.messages.empty() && l.in_flight == 0 && !l.waiting && !l.ready && all_.size() > 1)
    all_.erase(l.key);
}

}  // namespace dunlin::rules
