#include "broker/routing/rule_target.hpp"

#include <utility>

#include "base/log.hpp"
#include "rules/errors.hpp"
#include "runtime/counters.hpp"

namespace dunlin {

rule_target::rule_target(rules::outbound_actor who, std::string id, net::reactor& home,
                         routing_context& n, outbox& o, request r)
    : relay(kind::rule),
      who_(std::move(who)),
      home_(home),
      node_(n),
      outbox_(o),
      request_(std::move(r)),
      refusals_(std::move(id)) {}

void rule_target::add(const rules::device_message& m, uint32_t slot, bool must_be_written) {
  rules::append_record(m, records_);
  ++count_;
  must_be_written_ |= must_be_written;
  may_overfill_ |= must_be_written || m.qos > 0;
  if (slot != core::incoming::no_slot) slots_.push_back(slot);
}

void rule_target::end_batch(batch_end& b) {
  may_wait_ &= b.may_wait();
  if (const uint64_t id = b.add_obligation())
    sources_.push_back({id, std::exchange(slots_, {}), b.report()});
  slots_.clear();
  if (records_.size() >= request_bytes_max) send();
}

void rule_target::send() {
  if (count_ == 0) return;
  const auto s = std::make_shared<sent_request>();
  s->sources.swap(sources_);
  s->count = std::exchange(count_, 0);
  s->bytes = records_.size();
  node_.rule_request_bytes.fetch_add(s->bytes, std::memory_order_relaxed);
  s->late_at_ms = home_.now_ms() + node_.limits().rule_timeout_ms();
  home_.count().published.add(s->count);
  home_.count().queued.add(s->count);
  open_.push_back(s);
  if (!timer_.armed()) arm();
  request_(who_,
           rules::store{std::exchange(records_, {}), s->count,
                        std::exchange(must_be_written_, false), std::exchange(may_wait_, true),
                        std::exchange(may_overfill_, false), /*may_drop=*/true},
           [this, s](const std::string& error) {
             if (!s->over) end(*s, error);  // otherwise this object may be gone
           });
}

// The first end counts: an answer may come too late.
void rule_target::end(sent_request& s, const std::string& error) {
  if (std::exchange(s.over, true)) return;
  node_.rule_request_bytes.fetch_sub(s.bytes, std::memory_order_relaxed);
  const bool taken = error.empty(), dropped = error == rules::name(rules::ec::dropped);
  const bool failed = !taken && !dropped;
  refusals_.note(failed ? std::string_view(error) : std::string_view());
  auto& count = home_.count();
  count.queued.sub(s.count);
  auto& skipped = count.dropped[metrics::drop_reason::queue_full];
  (taken ? count.delivered : dropped ? skipped : count.refused).add(s.count);
  if (failed) log::debug("rule_refused", {{"records", s.count}, {"error", error}});
  for (const source& from : s.sources) {
    std::vector<core::refusal> refused;
    // An inbound rule does not hear of a drop, because its dead letters would block it.
    if (from.report && (from.report->is_of_rule() ? !dropped : !failed))
      for (uint32_t slot : from.slots) from.report->note(slot, taken);
    else if (failed)
      for (uint32_t slot : from.slots)
        refused.push_back({.slot = slot, .code = mqtt::reason::quota_exceeded, .by_rule = true});
    outbox_.obligation_met(from.obligation, refused);
  }
  s.sources.clear();
  while (!open_.empty() && open_.front()->over) open_.pop_front();
  if (open_.empty()) timer_.cancel();
}

void rule_target::end_late() {
  const uint64_t now = home_.now_ms();
  while (!open_.empty() && open_.front()->late_at_ms <= now) {
    const auto s = open_.front();
    end(*s, std::string(metrics::rule_timeout_cause));
  }
  arm();
}

void rule_target::arm() {
  if (!open_.empty()) home_.timers().set(timer_, open_.front()->late_at_ms);
}

}  // namespace dunlin
