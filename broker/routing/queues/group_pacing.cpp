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
  return gate_ && gate_->life.outlasts_receiver(limits.receiver_stall_ms());
}

bool group_pacing::needs_gate(const facts& f) const {
  if (!f.gets_messages || !holds_publishers(!f.queue.is_away)) return false;
  if (!gate_) return core::gate_life::begins(f.queue);
  return gate_->life.continues(gate_->listing.publishers(), node_.limits().receiver_stall_ms());
}

void group_pacing::update(const facts& f) {
  const core::gate_life::facts& q = f.queue;
  const uint64_t message_bytes = q.length.bytes / std::max<uint64_t>(q.length.messages, 1);
  pace_.update({.now_ms = q.now_ms,
                .acked = q.acknowledged,
                .sent = q.sent,
                .message_bytes = static_cast<uint32_t>(std::max<uint64_t>(message_bytes, 1)),
                .waits = f.waits_for_members,
                .turns = home_.count().turns.value(),
                .busy_ns = home_.count().busy_ns.value()});
  if (gate_) {
    gate_->life.note_arrival(f.arrived);
    gate_->listing.report(gate_->life.measure(q));
    std::erase_if(gate_->rules, [](const auto& r) { return r->is_released(); });
  } else if (sets_rate_) {
    begin_gate(f);
    gate_->life.resume();
  }
  if (const bool is_needed = needs_gate(f); is_needed && !gate_) {
    begin_gate(f);
  } else if (!is_needed && gate_) {
    status_.flow.store(core::flow_state::free);
    gate_.reset();
  }
  status_.lacks_room.store(gate_ && (q.lacks_room || q.growth().exceeds(q.capacity)));
  if (!q.is_away || !gate_)
    sets_rate_ = gate_ && gate_->life.sets_rate(gate_->listing.publishers());
  if (status_.publishers_wait.load()) release_publishers();
}

void group_pacing::begin_gate(const facts& f) {
  // The gate is listed before shards can see that.
  gate_.emplace(node_.admission, gate_listing::receiver{.name = group_.text(), .session = &status_},
                f.queue);
  gate_->listing.set_interests({.filters = {{std::string(group_.filter.view())}}});
  status_.flow.store(core::flow_state::paced);
  home_.count().publishers_held.add();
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
