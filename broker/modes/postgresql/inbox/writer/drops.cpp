#include "broker/modes/postgresql/inbox/writer/drops.hpp"

#include <algorithm>
#include <utility>

#include "base/hex.hpp"
#include "base/log.hpp"
#include "broker/operate/database_facts.hpp"
#include "broker/operate/history/observer.hpp"
#include "broker/session/connect/purge_log.hpp"
#include "broker/session/observe/events.hpp"

namespace dunlin::inbox {
namespace {

constexpr std::string_view purge_prefix = "purged ";  // sql/functions/purge.sql

// An event does not own its reason.
std::string_view lasting_reason(const std::string& reason) {
  for (const std::string_view known : {"expired", "clean_start", "deleted", "no_members"})
    if (reason == known) return known;
  return {};
}

}  // namespace

void drops::add(const owner_drops& d) {
  owner_drops& sum = unwritten_[d.id];
  const uint64_t before = sum.queue == d.queue ? sum.count : 0;  // else that session has ended
  sum = d;
  sum.count += before;
}

void drops::count(const append_result& r) {
  if (!observed_.empty()) record_observed(r);
  auto& counters = co_.home().count();
  counters.published.add(r.expired + r.dropped + r.for_failed_sessions);
  counters.dropped[metrics::drop_reason::session_failed].add(r.for_failed_sessions);
  counters.expired.add(r.expired);
  counters.dropped[metrics::drop_reason::queue_full].add(r.dropped);
  if (r.dropped == 0) return;
  unlogged_clients_ += r.losers.clients;
  if (co_.home().now_ms() < next_log_ms_) return;
  next_log_ms_ = co_.home().now_ms() + log_interval_ms;
  const uint64_t others = std::exchange(unlogged_clients_, 0) - std::min(r.losers.clients, 1u);
  log::warn("messages_dropped", {{"client_id", r.losers.client_id},
                                 {"reason", "queue_full"},
                                 {"connected", r.losers.connected},
                                 {"other_clients_before", others},
                                 {"messages", r.dropped}});
}

void drops::record_observed(const append_result& r) {
  const absl::btree_map<int64_t, uint32_t> taken(r.short_of_room.begin(), r.short_of_room.end());
  for (const observed& o : std::exchange(observed_, {}))
    if (const auto full = taken.find(o.queue); full != taken.end() && o.index >= full->second)
      co_.node().observer->record(o.msg->topic(), o.msg->properties(),
                                  {.reason = "queue_full", .session = &o.id});
}

void drops::count_unmatched(const publish_item& item, const core::publisher& from) {
  if (!item.msg->is_unmatched_after(mqtt::message::searched::database)) return;
  co_.home().count().published.add();
  co_.home().count().dropped[metrics::drop_reason::no_subscriber].add();
  if (co_.node().observer) observe_no_subscriber(co_.node(), item);
  if (from.traced) trace_no_subscriber(co_.node(), from, item, co_.home().now_ms());
}

void drops::flush() {
  // A node that is about to stop would take the events of ended sessions with it.
  const bool stops = co_.node().draining;
  const bool has_work = !unwritten_.empty() || (!stops && co_.view().due.drops);
  const bool is_due = stops || co_.home().now_ms() >= next_settle_ms_;
  if (settling_ || !has_work || !is_due || !co_.store().has_lease()) return;
  next_settle_ms_ = co_.home().now_ms() + settle_interval_ms;
  std::vector<owner_drops> batch;
  auto at = unwritten_.lower_bound(resume_at_);
  for (; at != unwritten_.end() && batch.size() < batch_max; at = unwritten_.erase(at))
    batch.push_back(at->second);
  resume_at_ = at == unwritten_.end() ? key{} : at->first;
  if (!unwritten_.empty()) next_settle_ms_ = 0;
  settling_ = true;
  co_.store().settle_drops(std::move(batch), !stops,
                           co_.reply<settled_drops>([this](const auto& r) { settled(r); }));
}

void drops::settled(const settled_drops& result) {
  settling_ = false;
  if (result.more) next_settle_ms_ = 0;
  auto& counters = co_.home().count();
  counters.published.add(result.expired);
  counters.expired.add(result.expired);
  for (const ended_session& s : result.ended) {
    counters.published.add(s.messages);
    counters.dropped[metrics::drop_reason::session_ended].add(s.messages);
    if (!s.client_id.empty()) record(s);
    if (s.reason == "no_members")
      log::warn("share_queue_ended",
                {{"share", s.client_id},
                 {"messages", s.messages},
                 {"hint", "to keep them without members, set filters in topics.shared_groups"}});
    if (s.reason.starts_with(purge_prefix))
      log_purge(from_hex(s.reason.substr(purge_prefix.size())), s.messages);
  }
}

// The drops were in the session's row, which is gone.
void drops::record(const ended_session& s) {
  node_context& n = co_.node();
  for (const auto& [reason, lost] :
       {std::pair("queue_full", s.overflowed), std::pair("expired", s.expired)})
    if (lost.count > 0)
      n.events.add(s.client_id, {lost.last_at_ms,
                                 operate::client_event::kind::messages_dropped,
                                 reason,
                                 core::shared_text(operate::stored_drops::detail),
                                 std::make_shared<std::atomic<uint64_t>>(lost.count),
                                 {},
                                 true});
  note_session_end(n.events, s.client_id, lasting_reason(s.reason), s.messages, s.at_ms);
  if (const auto trace = n.traces.find(s.client_id, co_.home().now_ms())) {
    operate::trace_event e;
    e.at_ms = s.at_ms;
    e.what = "session_ended";
    e.reason = s.reason;
    trace->record(std::move(e), co_.home().now_ms());
  }
}

}  // namespace dunlin::inbox
