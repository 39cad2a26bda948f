#include "broker/session/subscriber/queue_watch.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "base/log.hpp"
#include "broker/session/subscriber/session_queue.hpp"

namespace dunlin {

using core::flow_state;

// A session that moves to another node would leave them behind.
bool keeps_waiting_offline(session_base& s) {
  return s.status().last_flow() == flow_state::paced_offline && !s.node().hook;
}

// -- the state ----------------------------------------------------------------

void queue_watch::begin_base() {
  base_.begin(queue_length(session_), queue_capacity(session_), session_.storage().space(session_));
}

void queue_watch::update_base() {
  if (!session_.status().is_stored()) return;
  base_.follow(queue_length(session_), session_.storage().space(session_),
               session_.connection() && keeps_up());
}

core::gate_life::facts queue_watch::facts() const {
  return {.now_ms = session_.home().now_ms(),
          .length = queue_length(session_) += {waiting_.size(), waiting_bytes_},
          .base = base(),
          .capacity = queue_capacity(session_),
          .sent = session_.state().to_client.end_sequence(),
          .acknowledged = acknowledged_so_far(session_),
          .is_away = !session_.connection(),
          .lacks_room = has_waiting()};
}

void queue_watch::update(core::amount length) {
  measure_pace(length);
  const flow_state was = session_.status().last_flow();
  // With its base, a client that stays too slow would get a gate whenever its queue has grown
  // again.
  const bool stays_slow = was == flow_state::slow && pace_.is_slow();
  const core::gate_life::facts queue{.length = length,
                                     .base = stays_slow ? core::amount{} : base(),
                                     .capacity = queue_capacity(session_),
                                     .lacks_room = has_waiting()};
  const size_t unsent = session_.connection()->unsent();
  const bool output_is_full = unsent > output_max(session_);
  const bool output_is_low = unsent <= session_.node().limits().output_low_bytes();
  const bool is_long = core::gate_life::begins(queue) || (output_needs_gate_ && output_is_full);
  const bool is_short =
      !is_long && core::gate_life::is_short(queue) && (!output_needs_gate_ || output_is_low) &&
      (was != flow_state::slow || queue.growth().messages <= queue.capacity.messages / 4);
  enter(next_flow_state(was, {.is_long = is_long,
                              .is_short = is_short,
                              .output_is_full = output_is_full,
                              .output_is_low = output_is_low,
                              .has_local_queue = has_local_queue(session_),
                              .is_too_slow = pace_.is_slow(),
                              .has_waiters = gate_ && gate_->listing().publishers().wait}));
}

void queue_watch::report_to_gate() {
  if (gate_) gate_->report(facts(), output_needs_gate_, pace_.is_excused());
}

// Only this function changes the state. The gate is listed before shards can see that.
void queue_watch::enter(flow_state next) {
  receiver_status& status = session_.status();
  net::reactor& home = session_.home();
  const flow_state was = status.last_flow();
  if (next == was) return;
  if (has_gate(next) && !has_gate(was)) {
    gate_.emplace(session_, facts());
    home.timers().set(tick_, home.now_ms() + 1);
  }
  status.flow.store(next);
  if (!has_gate(next) && has_gate(was)) {
    status.lacks_room.store(false);
    tick_.cancel();
    gate_.reset();
    store_sets_rate(false);
  }
  if (!has_gate(next)) has_downgraded_ = output_needs_gate_ = false;
  if (!holds_publishers(next)) return grace_period_.cancel();
  if (holds_publishers(was)) return;
  session_.deliveries().note_holding();
  begin_grace_period();
}

void queue_watch::resume() {
  enter(flow_state::paced_offline);
  gate_->life().resume();
}

bool queue_watch::disconnect() {
  report_to_gate();
  const bool stays = gate_ && gate_->stays_offline();
  enter(stays ? flow_state::paced_offline : flow_state::free);
  admit_waiting();
  pace_ = {};
  feeds_itself_ = false;
  held_packets_ = 0;
  return stays;
}

// An orderly stop ends all gates, and the next start needs to know which there were.
void queue_watch::store_sets_rate(bool sets_rate) {
  receiver_status& status = session_.status();
  if (status.sets_rate == sets_rate || session_.node().draining.load()) return;
  status.sets_rate = sets_rate;
  if (status.is_stored()) session_.storage().head_changed(session_);
}

void queue_watch::on_tick() {
  client_host& s = session_;
  s.home().timers().set(tick_, s.home().now_ms() + 1);
  gate_->report_interests();
  s.deliveries().update_flow();
  if (gate_ && s.connection())
    store_sets_rate(gate_->sets_rate());
  else if (gate_ && !gate_->stays_offline())
    s.deliveries().end_offline_pacing();  // destroys this object
  s.end_call();
}

// -- the client's rate --------------------------------------------------------

void queue_watch::measure_pace(core::amount length) {
  const core::outgoing& o = session_.state().to_client;
  const uint64_t average_bytes = length.messages > 0 ? length.bytes / length.messages : 0;
  const net::connection& c = *session_.connection();
  const bool is_disk_slower = held_packets_ > 0 && 2 * held_packets_ >= o.in_flight();
  const bool queue_waits = length.messages > 0 && (o.in_flight() > 0 || o.window_full());
  // QoS 0 messages pass the queue. The output of other clients counts in end_grace_period().
  const bool output_waits = !may_set_pace(session_) && c.blocked() &&
                            c.unsent() > session_.node().limits().output_low_bytes();
  pace_.update(session_.deliveries().complete(
      {.acked = acknowledged_so_far(session_),
       .sent = o.end_sequence(),
       .message_bytes = static_cast<uint32_t>(std::max<uint64_t>(average_bytes, 1)),
       .waits = (queue_waits && !is_disk_slower) || output_waits}));
}

void queue_watch::note_held_packets(size_t count) {
  if (std::exchange(held_packets_, count) != count) measure_pace(queue_length(session_));
}

void queue_watch::begin_grace_period() {
  taken_ = session_.connection()->bytes_out();
  net::reactor& home = session_.home();
  home.timers().set(grace_period_, home.now_ms() + session_.node().limits().slow_grace_ms());
}

void queue_watch::end_grace_period() {
  session_.deliveries().update_flow();
  const net::connection& c = *session_.connection();
  const bool has_read = c.bytes_out() - taken_ >= session_.node().limits().output_low_bytes();
  // A stalled disk is no excuse, or it would also stop the publishers of QoS 0 messages.
  const bool waits_for_disk = held_packets_ > 0 && !c.blocked() && c.bytes_out() > taken_;
  const bool is_paced = gate_ && (!gate_->is_of_output() || c.unsent() <= output_max(session_));
  const bool is_fast =
      pace_.is_slow() ? has_read && may_set_pace(session_) : has_read || is_paced || waits_for_disk;
  if (holds_publishers(session_.status().last_flow())) is_fast ? begin_grace_period() : mark_slow();
  if (has_downgraded_ && !gate_ && c.unsent() > output_max(session_) && may_set_pace(session_) &&
      has_local_queue(session_)) {
    output_needs_gate_ = true;
    session_.deliveries().update_flow();
  }
  session_.end_call();
}

void queue_watch::mark_slow() {
  log::warn("slow_subscriber", {{"client_id", session_.client_id()},
                                {"address", session_.connection()->peer()},
                                {"unsent_bytes", session_.connection()->unsent()},
                                {"why", "its QoS 0 messages are dropped until it has caught up"}});
  if (session_.trace())
    session_.trace()->note("slow", "", "it no longer causes back-pressure on its publishers");
  enter(flow_state::slow);
  session_.deliveries().update_flow();
}

// -- messages that wait for room ----------------------------------------------

void queue_watch::note_arrival(const deliver& d) {
  if (gate_)
    for (const core::delivery& item : d.items)
      gate_->life().note_arrival({1, item.msg->footprint()});
  if (session_.status().last_flow() == flow_state::blocking)
    has_downgraded_ |= std::ranges::any_of(
        d.items, [](const core::delivery& i) { return i.qos == 0 && i.msg->qos() > 0; });
}

void queue_watch::note_taken() {
  if (gate_ && (output_needs_gate_ || gate_->is_flooded())) report_to_gate();
}

void queue_watch::set_aside(deliver& d) {
  const bool qos0_passes = !session_.node().limits().queue_qos0();
  const auto reports = d.reports.empty() ? nullptr : std::make_shared<delivery_reports>(d.reports);
  session_.home().count().queued.add(std::erase_if(d.items, [&](core::delivery& item) {
    if (item.qos == 0 && qos0_passes) return false;
    waiting_bytes_ += item.msg->footprint();
    waiting_.push_back({std::move(item), reports});
    return true;
  }));
}

void queue_watch::admit_waiting() {
  const node_context& n = session_.node();
  const bool may_wait = session_.connection() ? keeps_up() : keeps_waiting_offline(session_);
  while (!waiting_.empty()) {
    update_base();
    const core::amount most = queue_capacity(session_);
    core::amount sum = queue_length(session_) - base();
    const auto reports = waiting_.front().reports;
    deliver d{};
    for (; !waiting_.empty() && waiting_.front().reports == reports; waiting_.pop_front()) {
      core::delivery& next = waiting_.front().what;
      const size_t size = next.msg->footprint();
      const bool fits = sum.messages < most.messages && sum.bytes + size <= most.bytes;
      const bool can_ever_fit = most.messages > 0 && size <= most.bytes;
      if (!fits && can_ever_fit && may_wait && waiting_bytes_ <= n.guard.kept.queue_max(true))
        break;
      sum += {1, size};
      waiting_bytes_ -= size;
      // Nothing is lost that another member can get, or because the node has ended the connection.
      if (!session_.connection() && (next.share || n.draining.load())) next.exempt = true;
      d.items.push_back(std::move(next));
    }
    if (d.items.empty()) return;
    session_.home().count().queued.sub(d.items.size());
    if (reports) d.reports = *reports;
    session_.deliveries().enqueue(d, false);
  }
}

void queue_watch::take_waiting_shared(uint32_t share, std::vector<core::delivery>& to) {
  const size_t taken = std::erase_if(waiting_, [&](arrival& a) {
    if (!a.what.share || (share && a.what.share != share)) return false;
    waiting_bytes_ -= a.what.msg->footprint();
    to.push_back(std::move(a.what));
    return true;
  });
  session_.home().count().queued.sub(taken);
  session_.status().arriving.fetch_sub(static_cast<uint32_t>(taken));
}

}  // namespace dunlin
