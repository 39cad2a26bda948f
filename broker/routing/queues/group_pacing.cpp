#include "broker/routing/queues/group_pacing.hpp"

#include <algorithm>

#include "runtime/counters.hpp"

namespace dunlin {

bool group_pacing::holds_publishers(bool is_connected) const {
  const proto::Limits& limits = node_.limits();
  if (limits.back_pressure() != proto::Limits::ALL &&
      limits.back_pressure() != proto::Limits::PERSISTENT)
    return false;
  if (is_connected) return !pace_.is_slow();
  return gate_ && gate_->absence.keeps_gate(limits.receiver_stall_ms());
}

bool group_pacing::needs_gate(const facts& f) const {
  if (!f.gets_messages || !holds_publishers(f.is_connected)) return false;
  if (f.lacks_room) return true;
  if (!gate_) return f.growth().exceeds(f.capacity / 2);
  const gate_status& s = gate_->listing.status();
  const core::amount length = f.is_connected ? f.growth() : f.length;  // as in may_pace_offline()
  return length.exceeds(core::low_mark(f.capacity)) || gate_->absence.is_resumed() ||
         (f.is_connected ? s.has_waiters : s.is_slowing).load();
}

void group_pacing::update(const facts& f) {
  const uint64_t message_bytes = f.length.bytes / std::max<uint64_t>(f.length.messages, 1);
  pace_.update({.now_ms = home_.now_ms(),
                .acked = f.acknowledged,
                .sent = f.sent,
                .message_bytes = static_cast<uint32_t>(std::max<uint64_t>(message_bytes, 1)),
                .waits = f.waits_for_members,
                .turns = home_.count().turns.value(),
                .busy_ns = home_.count().busy_ns.value()});
  if (gate_) report(f);
  if (sets_rate_ && !gate_) {
    begin_gate(f);
    gate_->absence.resume();
  }
  if (const bool is_needed = needs_gate(f); is_needed && !gate_) {
    begin_gate(f);
  } else if (!is_needed && gate_) {
    status_.flow.store(core::flow_state::free);
    gate_.reset();
  }
  status_.lacks_room.store(gate_ && (f.lacks_room || f.growth().exceeds(f.capacity)));
  if (f.is_connected || !gate_)
    sets_rate_ =
        gate_ && gate_->listing.status().is_slowing && gate_->absence.may_stop_publishers();
  last_ = f;
  if (status_.publishers_wait.load()) release_publishers();
}

void group_pacing::begin_gate(const facts& f) {
  // The gate is listed before shards can see that.
  gate_.emplace(node_.admission, gate_listing::receiver{.name = group_.text(), .session = &status_},
                core::queue_gate::sample{home_.now_ms(), f.growth(), f.capacity});
  gate_->listing.set_interests({.filters = {{std::string(group_.filter.view())}}});
  status_.flow.store(core::flow_state::paced);
  home_.count().publishers_held.add();
}

void group_pacing::report(const facts& f) {
  const core::queue_gate::sample s{.now_ms = home_.now_ms(),
                                   .length = f.growth(),
                                   .capacity = f.capacity,
                                   .drained = (last_.length += f.arrived) - f.length,
                                   .is_away = !f.is_connected,
                                   .stands = f.sent == last_.sent};
  gate_->absence.update(s, f.acknowledged - last_.acknowledged);
  gate_->listing.report(s);
  std::erase_if(gate_->rules, [](const auto& r) { return r->is_released(); });
}

void group_pacing::pause(const rule_pause& p, const core::amount& cost) {
  if (!gate_) return;
  gate_->listing.hold(gate_->rules.emplace_back(std::make_shared<core::held_rule>(p.hold, cost)));
}

void group_pacing::release_publishers() {
  if (status_.is_full(node_.arriving_max() / 2) || !status_.publishers_wait.exchange(false)) return;
  for (const auto& s : node_.shards) caf::anon_send(s, drained{&status_});
}

}  // namespace dunlin
