// Messages from the session's inbox to its client, and the QoS 0 messages that wait behind them.
#include <algorithm>
#include <utility>

#include "broker/modes/postgresql/inbox/session/session_link.hpp"
#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/session/subscriber/session_queue.hpp"

namespace dunlin::inbox {
namespace {

// As requests::offer_room::unfinished.
std::vector<std::pair<uint32_t, uint64_t>> count_bounded_groups(session_base& s,
                                                                const cursor& inbox) {
  std::vector<std::pair<uint32_t, uint64_t>> counts;
  const topic_settings& topics = s.node().in_force().topics;
  if (topics.shared_queues.empty()) return counts;
  for (const core::filter_parts& p : s.state().shared_subscriptions())
    if (const auto* q = topics.queue_of(p.group.view()); q && q->member_messages_max > 0)
      counts.emplace_back(core::share_of(p.group.view(), p.filter.view()), 0);
  if (counts.empty()) return counts;
  inbox.for_each_share_in_flight(s.state().to_client, [&](uint32_t sent) {
    for (auto& [share, count] : counts)
      if (share == sent) ++count;
  });
  return counts;
}

}  // namespace

uint64_t session_link::known_end() const {
  return std::max(cursor_.next(), reported_end_ ? reported_end_->next() : 0);
}

bool session_link::intercept(deliver& d) {
  if (!stored_) return false;
  // Until the session is registered, the coordinator may know more of its inbox than it does.
  const uint64_t end = phase_.is_registered() ? known_end() : cursor::unknown_position;
  const bool qos0_waits =
      session_.connection() && (replay_ || cursor_.has_waiting() || cursor_.position() < end);
  // Messages of groups that the shards serve need a position too.
  std::vector<core::delivery> own;
  const size_t removed = std::erase_if(d.items, [&](core::delivery& i) {
    if (i.qos == 0 && !qos0_waits) return false;
    if (i.qos == 0) {
      for (const auto& report : d.reports)
        if (report->note(*i.msg, true)) break;
      i.exempt = false;
      cursor_.add_qos0(std::move(i), end,
                       replay_ ? replay_->arrival_of_qos0() : retained_replay::moment{0, 0});
    } else if (i.share != 0) {
      own.push_back(std::move(i));
    }
    return true;
  });
  session_.home().count().published.sub(removed);  // they count when they leave the cursor
  session_.status().arriving.fetch_sub(static_cast<uint32_t>(removed));
  if (!own.empty() && !phase_.has_ended()) write({.own = std::move(own)}, {});
  if (cursor_.has_waiting()) refill();
  return false;
}

void session_link::set_aside(const core::delivery& d) {
  const uint64_t position = cursor_.last_popped();
  // After a crash, a chunk with a gap may repeat messages that the inbox still has.
  if (aside_ && d.qos == 2 && position != aside_->first + aside_->count) write_aside();
  if (!aside_) aside_ = std::make_unique<withheld_chunk>(withheld_chunk{granted_.queue, position});
  const int64_t offset_ms = shared_.store->wall_clock_offset_ms();
  pack_delivery(d, offset_ms, aside_->messages);
  ++aside_->count;
  aside_->expires_ms = std::max(aside_->expires_ms, expiry_of(*d.msg, offset_ms));
}

void session_link::write_aside() {
  ++aside_writes_;
  request(requests::set_aside{std::move(*aside_)});
  aside_.reset();
}

// It counts as a write, so nothing is sent or reported until the positions are known again.
void session_link::return_aside() {
  if (aside_) write_aside();
  return_is_due_ = aside_writes_ > 0;
  if (return_is_due_) return;
  ++aside_writes_;
  request(requests::return_aside{
      {granted_, cursor_.acked(), cursor_.position(), cursor_.first_unsent()}});
}

void session_link::on(const events::aside_returned& e) {
  cursor_.note_moved(e.result.cut, e.result.next);
  return_is_due_ = return_is_due_ || e.result.has_more;
  on(events::stored_aside{});
}

void session_link::on(events::stored_aside) {
  --aside_writes_;
  if (return_is_due_) return_aside();
  report();
  inbox_changed();
  release_if_done();
}

void session_link::on(const events::announced& e) {
  cursor_.announce(e.what, shared_.store->wall_clock_offset_ms());
  inbox_changed();
}

void session_link::on(const events::fetched& e) {
  cursor_.end_fetch(e.found, shared_.store->wall_clock_offset_ms());
  for (const chunk& c : e.found) session_.node().guard.kept.note_input(c.messages.size());
  inbox_changed();
}

void session_link::on(events::leased) {
  awaits_lease_ = false;
  inbox_changed();
}

void session_link::inbox_changed() {
  if (!session_.connection()) return;
  refill();
  session_.deliveries().update_flow();
}

// While the session leaves a group, the database takes that group's unsent messages back.
bool session_link::may_send_from_inbox() {
  if (!phase_.is_registered() || awaits_lease_ || groups_to_leave_ > 0 || aside_writes_ > 0 ||
      session_.connection()->closed())
    return false;
  if (!cursor_.has_fetched() || shared_.store->has_lease()) return true;
  awaits_lease_ = true;
  request(requests::await_lease{});
  return false;
}

void session_link::refill() {
  net::connection* c = session_.connection();
  if (!c || std::exchange(refilling_, true)) return;
  const proto::Limits& limits = session_.node().limits();
  std::string& out = c->out();
  cursor::policy p{.now_ms = session_.home().now_ms(),
                   .out_bytes_max = out.size() - c->unsent() + output_max(session_),
                   .sends_inbox = may_send_from_inbox(),
                   .qos0_waits = !cursor_.has_waiting() || shared_.store->has_lease(),
                   .is_slow = session_.status().is_slow(),
                   .replay = replay_.get()};
  if (stored_ && limits.queue_full() == proto::Limits::DROP_OLDEST)
    p.backlog_max = limits.queue_messages_max();
  core::tally t;
  std::vector<uint32_t> unsendable;
  p.unsendable = &unsendable;
  cursor_.send(session_.state().to_client, p, out, t);
  for (const uint32_t share : unsendable) session_.node().share_drops.add(share, 1);
  session_.home().count().published.add(t.queued);
  session_.deliveries().count(t);
  if (c->unsent() > 0) c->changed();
  if (!stored_) report();
  refilling_ = false;
  if (cursor_.has_waiting()) check_later();
  continue_replay();
  if (!p.sends_inbox) return;
  if (const auto from = cursor_.begin_fetch())
    request(requests::fetch_chunks{{granted_.queue, *from, cursor_.pages()}});
  if (cursor_.awaits_copies() && !std::exchange(awaits_copies_, true))
    session_.home().timers().set(check_timer_, p.now_ms + 1);  // the next tick of the wheel
}

void session_link::report() {
  if (aside_) write_aside();
  if (!phase_.is_connected() || aside_writes_ > 0) return;
  if (const auto due = cursor_.report(session_.state().to_client))
    request(requests::report_progress{granted_, due->done, due->urgent,
                                      stored_ && due->done.acked == cursor_.next()});
  measure_pace();
}

bool session_link::waits_for_client() const {
  if (cursor_.owes_pubrels()) return false;
  const proto::Limits& l = session_.node().limits();
  const core::outgoing& o = session_.state().to_client;
  const bool is_busy = o.window_full() || 2 * o.in_flight() > o.client().window ||
                       session_.connection()->unsent() > l.output_low_bytes();
  if (is_busy && (backlog() > 0 || session_.state().shares())) return true;
  // Messages in flight fill the queue too. A few of them are no sign of a slow client.
  const uint64_t open = cursor_.position() - cursor_.acked();
  return open > std::min<uint64_t>(shared_store::page_messages, l.queue_messages_max() / 4) ||
         open * cursor_.message_bytes() >
             std::min<uint64_t>(shared_store::page_bytes, l.queue_bytes_max() / 4);
}

void session_link::measure_pace() {
  if (!phase_.is_connected() || !session_.connection()) return;
  const bool was_slow = pace_.is_slow();
  pace_.update(session_.deliveries().complete({.acked = cursor_.acked(),
                                               .sent = cursor_.position(),
                                               .message_bytes = cursor_.message_bytes(),
                                               .waits = waits_for_client()}));
  if (stored_) session_.status().lacks_room.store(pace_.is_slow(), std::memory_order_relaxed);
  if (pace_.is_slow() != was_slow) report_pace(!was_slow);
  if (pace_.is_changing()) check_later();

  const uint64_t ahead = pace_.ahead();
  const uint64_t wanted = std::max(ahead / shared_store::page_messages,
                                   ahead * cursor_.message_bytes() / shared_store::page_bytes);
  const uint64_t free_pages =
      session_.node().guard.kept.queue_max(false) / shared_store::page_bytes;
  cursor_.set_pages(static_cast<uint32_t>(1 + std::min(wanted, free_pages / 2)));
}

void session_link::report_pace(bool is_slow) const {
  progress done = cursor_.no_progress();
  done.pace = is_slow ? -granted_.claim : granted_.claim;
  request(requests::report_progress{granted_, done});
}

// An unknown identifier may be that of a message that is not fetched yet. A PUBREL would make the
// client forget it, and take the retransmission for a new message.
bool session_link::defers_pubrel(bool known) {
  if (stored_ && known) cursor_.note_pubrec();
  return stored_ && (known || cursor_.has_retransmissions());
}

void session_link::on(const events::progress_committed& e) {
  net::connection* c = session_.connection();
  if (!c) return;
  const size_t pubrels = cursor_.committed(e.done, session_.state().to_client, c->out());
  session_.home().count().packets_sent[mqtt::packet_type::pubrel].add(pubrels);
  if (pubrels > 0) c->changed();
  inbox_changed();
}

void session_link::window_changed() {
  if (!phase_.is_connected() || !session_.connection()) return;
  // The storage is asked to refill and report only for a stored session.
  if (!stored_) cursor_.has_unfinished() ? refill() : measure_pace();
  offer_room();
}

void session_link::offer_room() {
  if (!phase_.is_connected() || !session_.connection()) return;
  const core::outgoing& o = session_.state().to_client;
  const size_t window = o.client().window;
  const size_t used = std::min(window, o.in_flight() + o.queued_messages());
  const uint64_t limit = cursor_.position() + window - used;
  // What it takes from groups counts toward the limits of its own queue.
  const proto::Limits& l = session_.node().limits();
  const auto ahead =
      std::min<uint64_t>({pace_.ahead(), l.inflight_max(), l.queue_messages_max() / 4,
                          l.queue_bytes_max() / 4 / cursor_.message_bytes()});
  if (const std::pair offer(limit, ahead); std::exchange(offered_, offer) != offer)
    request(requests::offer_room{granted_.queue, cursor_.next(), limit, ahead, cursor_.position(),
                                 count_bounded_groups(session_, cursor_)});
}

}  // namespace dunlin::inbox
