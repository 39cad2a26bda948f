#include "broker/core/client_pace.hpp"

#include <algorithm>
#include <utility>

namespace dunlin::core {

// A client that has acknowledged everything at once is limited by its window. That excuses the
// network's latency, and the turns that a busy reactor needs to send and to read.
uint64_t client_pace::round_trip_ms(const sample& s, uint64_t messages) {
  constexpr uint64_t per_message_ms = 2, latency_max_ms = 40, own_turns = 3;
  const auto turns_now = static_cast<uint32_t>(s.turns);
  const auto busy_now = static_cast<uint32_t>(s.busy_ns / 1'000'000);
  const uint64_t turns = turns_now - std::exchange(turns_, turns_now);
  const uint64_t busy_ms = busy_now - std::exchange(busy_ms_, busy_now);
  return std::min(messages * per_message_ms, latency_max_ms) +
         busy_ms * own_turns / std::max(turns, own_turns);
}

// Every acknowledgement takes a moment, which must not excuse a slow client that also publishes.
void client_pace::update_excuse(const sample& s, uint64_t passed_ms) {
  constexpr uint32_t withheld_after_ms = 250;
  constexpr uint8_t releases_max = 4;  // the network can bundle or reorder the two directions
  const auto progress = static_cast<uint8_t>(s.own_progress << 1 | (s.awaits_own ? 1 : 0));
  const bool stands = std::exchange(own_progress_, progress) == progress && s.awaits_own;
  const bool was_withheld = is_excused_ || unanswered_ms_ >= withheld_after_ms;
  if (!stands && was_withheld && releases_ < releases_max) ++releases_;
  unanswered_ms_ = stands ? unanswered_ms_ + static_cast<uint32_t>(passed_ms) : 0;
  is_excused_ = s.awaits_own && unanswered_ms_ < s.stall_ms &&
                (paced_ms_ > 0 || unanswered_ms_ >= withheld_after_ms);
  paced_ms_ -= static_cast<uint16_t>(std::min<uint64_t>(paced_ms_, passed_ms));
}

// Returns how much of the excused time was the client's own after all.
uint64_t client_pace::settle_pause(const sample& s, uint64_t excused_ms, bool has_acknowledged) {
  pause_ms_ = s.feeds_itself ? pause_ms_ + static_cast<uint32_t>(excused_ms) : 0;
  if (has_acknowledged && releases_ > 0) {
    --releases_;
    pause_ms_ = 0;
  }
  return has_acknowledged || pause_ms_ >= s.stall_ms ? std::exchange(pause_ms_, 0) : 0;
}

void client_pace::update(const sample& s) {
  constexpr uint64_t slow_after_ms = 2000;
  constexpr float ahead_ms = 250;
  constexpr uint64_t step_max_ms = 500;  // a longer gap means that the node was paused

  const uint64_t passed_ms = s.now_ms - std::exchange(at_ms_, s.now_ms);
  const uint64_t waited_ms = waits_ ? std::min(passed_ms, step_max_ms) : 0;
  const uint64_t messages = std::min(s.acked, sent_) - std::min(acked_, sent_);
  const uint64_t counted = s.may_set_pace ? messages : 0;
  uint64_t excused_ms = std::max(counted, counted * s.message_bytes / bytes_per_ms_min);
  update_excuse(s, std::min(passed_ms, step_max_ms));
  const uint64_t withheld_ms = is_excused_ && !is_slow_ && s.may_set_pace ? waited_ms : 0;
  excused_ms += withheld_ms;
  if (!waits_) excused_ms += passed_ms;
  if (messages > 0 && s.acked >= sent_) excused_ms += round_trip_ms(s, counted);

  const uint64_t late_ms = late_ms_ + waited_ms + settle_pause(s, withheld_ms, messages > 0);
  late_ms_ =
      static_cast<uint16_t>(std::min(late_ms - std::min(late_ms, excused_ms), slow_after_ms));
  is_slow_ = late_ms_ >= (is_slow_ ? slow_after_ms / 2 : slow_after_ms);
  const uint32_t ahead_max = std::min(ahead_messages_max, ahead_bytes_max / s.message_bytes);
  const float decay = ahead_ms / (ahead_ms + static_cast<float>(waited_ms));
  ahead_ = std::min((ahead_ + static_cast<float>(messages)) * decay, static_cast<float>(ahead_max));
  acked_ = s.acked;
  sent_ = s.sent;
  waits_ = s.waits;
}

}  // namespace dunlin::core
