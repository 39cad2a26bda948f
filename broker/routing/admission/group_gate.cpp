#include "broker/routing/admission/group_gate.hpp"

#include <algorithm>

#include "base/log.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin {

// Describes the group as a queue that is full at its low mark.
core::queue_gate::sample group_gate::measure(const queue& q) const {
  constexpr core::amount capacity{4096, 4 << 20};
  const bool is_first = last_.now_ms == 0;  // `removed` does not begin at 0
  const uint64_t drained = is_first ? 0 : q.removed - std::min(q.removed, last_.removed);
  const uint64_t message_bytes = last_.length.bytes / std::max<uint64_t>(last_.length.messages, 1);
  return {.length = core::low_mark(capacity) - q.room,
          .capacity = capacity,
          .drained = {drained, drained * message_bytes},
          .is_closed = q.room.messages == 0 || q.room.bytes == 0,
          .allows_overdraft = false,
          .nodes = q.nodes};
}

void group_gate::update(const queue& q) {
  const core::queue_gate::sample s = measure(q);
  const bool is_blocked = s.is_closed && !q.is_paced;
  last_ = q;
  if (listing_) {
    listing_->status().is_blocked = is_blocked;
    listing_->report(s);
    if (!is_blocked && !listing_->status().is_slowing) listing_.reset();
  } else if (is_blocked) {
    listing_.emplace(port_, gate_listing::receiver{text_}, s);
    listing_->status().is_blocked = true;
    listing_->status().holds_mqtt5 = false;
    listing_->set_interests({.filters = {{std::string(mqtt::parse_shared(text_)->filter)}}});
  }
  if (is_blocked) log_blocked(q);
}

void group_gate::log_blocked(const queue& q) {
  constexpr uint64_t interval_ms = 60'000;
  if (q.now_ms < next_log_ms_) return;
  next_log_ms_ = q.now_ms + interval_ms;
  log::warn("share_blocked", {{"share", text_}, {"messages", q.length.messages}});
}

}  // namespace dunlin
