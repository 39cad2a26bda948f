#include "broker/core/gate_life.hpp"

#include <algorithm>
#include <utility>

namespace dunlin::core {
namespace {

// A receiver that has set the rate for so long without becoming too slow has kept the minimum.
constexpr uint64_t conclusive_ms = 4000;

queue_gate::sample sample_of(const gate_life::facts& f) {
  return {.now_ms = f.now_ms,
          .length = f.growth() - amount{f.finished, 0},
          .capacity = f.capacity,
          .is_away = f.is_away,
          .is_closed = f.is_closed};
}

}  // namespace

// A queue that has only just passed half may have done so while a fast receiver was shutting down.
gate_life::gate_life(const facts& first, outlasts rule)
    : last_(first),
      sample_(sample_of(first)),
      undrained_(first.length),
      sent_ms_(first.now_ms),
      rule_(rule) {
  amount just_over_half = first.capacity / 2;
  just_over_half += first.capacity / 16;
  is_settled_ = !sample_.length.exceeds(just_over_half);
}

void gate_life::resume() {
  is_resumed_ = is_settled_ = has_shown_minimum_ = last_.is_away = true;
  departures_ = 1;
}

const queue_gate::sample& gate_life::measure(const facts& f) {
  queue_gate::sample s = sample_of(f);
  s.drained = f.drained.value_or(std::exchange(undrained_, f.length) - f.length);
  s.stands = f.sent == last_.sent;
  if (!s.stands) sent_ms_ = f.now_ms;
  measure_connection(s, f.acknowledged - std::min(f.acknowledged, last_.acknowledged));
  away_ms_ = f.is_away ? away_ms_ + (f.now_ms - last_.now_ms) : 0;
  if (!f.is_away && !s.length.exceeds(f.capacity / 2)) departures_ = 0;
  has_just_left_ = f.is_away && !last_.is_away;
  if (has_just_left_) ++departures_;
  is_resumed_ = is_resumed_ && f.is_away;
  last_ = f;
  return sample_ = s;
}

// A receiver that leaves soon was not there long enough for client_pace to find it too slow.
void gate_life::measure_connection(const queue_gate::sample& s, uint64_t acknowledged) {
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

// While the base of an absent receiver rises, the gate slows nobody. It stays in case the store
// runs out of room.
bool gate_life::continues(const publishers& p, uint64_t stall_ms) const {
  if (!last_.is_away) return !is_short(last_) || p.wait;
  if (has_just_left_ && rule_ == outlasts::if_it_slows && !p.are_slowed) return false;
  const bool is_needed = last_.lacks_room || last_.length.exceeds(low_mark(last_.capacity)) ||
                         p.are_slowed || is_resumed_;
  return is_needed && outlasts_receiver(stall_ms);
}

// A full queue stops its publishers. A crash loop must not do that again and again, nor a device
// that has left before it could be found too slow.
bool gate_life::outlasts_receiver(uint64_t stall_ms) const {
  return has_kept_minimum_ && away_ms_ < stall_ms && (may_stop_publishers() || !sample_.is_full());
}

}  // namespace dunlin::core
