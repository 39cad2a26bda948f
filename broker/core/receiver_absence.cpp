#include "broker/core/receiver_absence.hpp"

#include <algorithm>

namespace dunlin::core {
namespace {

// A receiver that has set the rate for so long without becoming too slow has kept the minimum.
constexpr uint64_t conclusive_ms = 4000;

}  // namespace

// A queue that has only just passed half may have done so while a fast receiver was shutting down.
receiver_absence::receiver_absence(const queue_gate::sample& first) : last_(first) {
  amount just_over_half = first.capacity / 2;
  just_over_half += first.capacity / 16;
  is_settled_ = !first.length.exceeds(just_over_half);
}

void receiver_absence::resume() {
  is_resumed_ = is_settled_ = has_shown_minimum_ = last_.is_away = true;
  departures_ = 1;
}

void receiver_absence::update(const queue_gate::sample& s, uint64_t acknowledged) {
  measure_connection(s, acknowledged);
  away_ms_ = s.is_away ? away_ms_ + (s.now_ms - last_.now_ms) : 0;
  if (!s.is_away && !s.length.exceeds(s.capacity / 2)) departures_ = 0;
  if (s.is_away && !last_.is_away) ++departures_;
  is_resumed_ = is_resumed_ && s.is_away;
  last_ = s;
}

// A receiver that leaves soon was not there long enough for client_pace to find it too slow.
void receiver_absence::measure_connection(const queue_gate::sample& s, uint64_t acknowledged) {
  constexpr uint64_t significant_ms = 500, shown_ms_min = 100;
  acknowledged_ += acknowledged;
  if (!s.is_away) connected_ms_ += s.now_ms - last_.now_ms;
  const uint64_t message_bytes = s.length.bytes / std::max<uint64_t>(s.length.messages, 1);
  const auto has_kept_for = [&](uint64_t ms) {
    constexpr amount per_ms = queue_gate::minimum_rate;
    const amount taken{acknowledged_, acknowledged_ * message_bytes};
    return connected_ms_ >= conclusive_ms ||
           taken.reaches({per_ms.messages * ms, per_ms.bytes * ms});
  };
  has_shown_minimum_ |= acknowledged_ > 0 && has_kept_for(std::max(connected_ms_, shown_ms_min));
  if (is_settled_) return;
  has_kept_minimum_ = has_kept_for(connected_ms_);
  // For good, because a backend may pause before it stops, and after it has started again.
  is_settled_ = has_kept_minimum_ && connected_ms_ >= significant_ms;
}

// A full queue stops its publishers. A crash loop must not do that again and again, nor a device
// that has left before it could be found too slow.
bool receiver_absence::keeps_gate(uint64_t stall_ms) const {
  return has_kept_minimum_ && away_ms_ < stall_ms && (may_stop_publishers() || !last_.is_full());
}

}  // namespace dunlin::core
