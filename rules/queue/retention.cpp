#include "rules/queue/retention.hpp"

#include <algorithm>
#include <utility>

#include "base/log.hpp"

namespace dunlin::rules {

uint64_t retention::first_kept(const queue_topic& t) const {
  uint64_t first = t.next;
  for (const auto& [name, g] : t.groups)
    if (keeps_unread(g)) first = std::min(first, g.low);
  return first;
}

// The group that has acknowledged the fewest decides.
void retention::count_unread(queue_topic& t, uint64_t before) {
  uint64_t most = 0;
  bool has_reader = false;
  for (const auto& [name, g] : t.groups) {
    if (!g.holds_back() && !keeps_unread(g)) continue;
    has_reader = true;
    const auto acked = std::distance(g.acked.begin(), g.acked.lower_bound(before));
    const auto from = std::max(g.low, t.first);
    if (from < before) most = std::max(most, before - from - static_cast<uint64_t>(acked));
  }
  const uint64_t unread = has_reader ? most : before - t.first;
  t.expired += unread;
  unlogged_ += unread;
}

void retention::log_unread(time_point now) {
  if (unlogged_ == 0 || now < log_after_) return;
  log::warn("queue_messages_expired",
            {{"count", std::exchange(unlogged_, 0)},
             {"hint",
              "no backend has read them within embedded_queue.retention_s; GET /api/v1/queues "
              "shows which topics have no reader"}});
  log_after_ = now + std::chrono::hours(1);
}

}  // namespace dunlin::rules
