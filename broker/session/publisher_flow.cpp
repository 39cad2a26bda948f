// When a session makes its publishers wait, and the messages that wait for room in its queue.
#include <algorithm>
#include <string>
#include <utility>

#include "base/log.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/queue_watch.hpp"
#include "broker/session/session.hpp"

namespace dunlin {

using core::flow_state;

namespace {

// Not inline, because its caller runs for each message, and seldom needs it.
[[gnu::noinline]] bool receives_own(const core::session_state& state, std::string_view topic) {
  const auto receives = [topic](const auto& entry) {
    const std::string_view filter = entry.first.view();
    const auto shared = mqtt::parse_shared(filter);
    return !entry.second.options.no_local && mqtt::matches(shared ? shared->filter : filter, topic);
  };
  return std::ranges::any_of(state.subscriptions(), receives);
}

}  // namespace

bool deliveries::has_local_queue() const {
  return !session_.status().is_stored() || !session_.storage().has_back_pressure();
}

deliveries::amount deliveries::queued() const {
  const core::outgoing& o = session_.state().to_client;
  const amount stored = backlog();
  return {o.queued_messages() + stored.messages, o.queued_bytes() + stored.bytes};
}

deliveries::amount deliveries::capacity() const {
  const node_context& n = session_.node();
  const bool is_stored = session_.status().is_stored();
  uint64_t bytes = n.limits().queue_bytes_max();
  if (is_stored) bytes = std::min(bytes, session_.storage().queue_bytes_max());
  // In a cluster, messages of shared subscriptions stay in memory even if they are stored.
  if (!is_stored || (session_.state().shares() && has_local_queue() && !n.queues))
    bytes = std::min(bytes, n.guard.kept.queue_max(true));
  return {n.limits().queue_messages_max(), bytes};
}

deliveries::amount deliveries::base() const { return watch_ ? watch_->base.value() : amount{}; }

// A queue without a watch has grown while nobody measured it.
void deliveries::begin_base() {
  if (watch_ || !session_.status().is_stored() || !queued().exceeds(capacity() / 4)) return;
  watch().base.begin(queued(), capacity(), session_.storage().space(session_));
}

void deliveries::update_base() {
  if (!watch_ || !session_.status().is_stored()) return;
  watch_->base.follow(queued(), session_.storage().space(session_),
                      session_.connection() && keeps_up());
}

deliveries::queue_watch& deliveries::watch() {
  if (!watch_) watch_ = std::make_unique<queue_watch>(*this);
  return *watch_;
}

bool deliveries::has_waiting() const { return watch_ && !watch_->waiting.empty(); }

gate_listing* deliveries::gate() const {
  return watch_ && watch_->paced ? &watch_->paced->gate : nullptr;
}

size_t deliveries::read_ahead() const { return watch_ ? watch_->pace.ahead() : 0; }

bool deliveries::keeps_up() const {
  return !watch_ || !watch_->pace.is_slow() || !session_.status().is_slow();
}

bool deliveries::may_set_pace() const {
  const proto::Limits::BackPressure who = session_.node().limits().back_pressure();
  return who == proto::Limits::ALL ||
         (who == proto::Limits::PERSISTENT &&
          (session_.state().expiry_s() > 0 || session_.state().shares()));
}

uint64_t deliveries::acknowledged_so_far() const {
  const core::outgoing& o = session_.state().to_client;
  return o.end_sequence() - o.in_flight();
}

// -- messages that wait for room ----------------------------------------------

void deliveries::receive(deliver& d, bool ended) {
  if (gate()) [[unlikely]]
    for (const core::delivery& item : d.items)
      watch_->paced->undrained += {1, item.msg->footprint()};
  if (watch_ && session_.status().last_flow() == flow_state::blocking) [[unlikely]]
    watch_->has_downgraded |= std::ranges::any_of(
        d.items, [](const core::delivery& i) { return i.qos == 0 && i.msg->qos() > 0; });
  const bool waits = !ended && must_wait(d);
  if (waits) [[unlikely]]
    set_aside(d);
  d.reports.empty() ? take(d, ended) : take_reported(d, ended);
  if (waits) [[unlikely]]
    update_flow();
  else if (gate() && (watch_->output_needs_gate || is_flooded())) [[unlikely]]
    report_to_gate();
}

// A session that moves to another node would leave them behind.
bool deliveries::keeps_waiting_offline() const {
  return session_.status().last_flow() == flow_state::paced_offline && !session_.node().hook;
}

bool deliveries::must_wait(const deliver& d) const {
  const amount most = capacity();
  // Without a watch, three quarters of the queue are free.
  if (!watch_ && d.items.size() <= most.messages / 2 &&
      d.items.size() * session_.node().limits().packet_bytes_max() <= most.bytes / 2) [[likely]]
    return false;
  if (!session_.connection() && !keeps_waiting_offline()) return false;
  if (session_.past().include(d) || !has_local_queue()) return false;
  if (has_waiting()) return true;
  if (d.page) return false;  // retained messages are requested only when there is room
  amount sum = growth();
  const bool queues_qos0 = session_.node().limits().queue_qos0();
  for (const core::delivery& item : d.items)
    if (item.qos > 0 || queues_qos0) {
      ++sum.messages;
      sum.bytes += item.msg->footprint();
    }
  return (sum.messages > most.messages || sum.bytes > most.bytes) && keeps_up();
}

// Takes the messages out of `d`. Those with QoS 0 pass a full window, as they pass the queue.
void deliveries::set_aside(deliver& d) {
  queue_watch& w = watch();
  const bool qos0_passes = !session_.node().limits().queue_qos0();
  const auto reports = d.reports.empty() ? nullptr : std::make_shared<delivery_reports>(d.reports);
  session_.home().count().queued.add(std::erase_if(d.items, [&](core::delivery& item) {
    if (item.qos == 0 && qos0_passes) return false;
    w.waiting_bytes += item.msg->footprint();
    w.waiting.push_back({std::move(item), reports});
    return true;
  }));
}

// Passes on the messages that fit, and those that may not wait any longer. The limits of the queue
// apply to the latter.
void deliveries::admit_waiting() {
  queue_watch& w = *watch_;
  const node_context& n = session_.node();
  const bool may_wait = session_.connection() ? keeps_up() : keeps_waiting_offline();
  while (!w.waiting.empty()) {
    update_base();
    const amount most = capacity();
    amount sum = growth();
    const auto reports = w.waiting.front().reports;
    deliver d{};
    for (; !w.waiting.empty() && w.waiting.front().reports == reports; w.waiting.pop_front()) {
      core::delivery& next = w.waiting.front().what;
      const size_t size = next.msg->footprint();
      const bool fits = sum.messages < most.messages && sum.bytes + size <= most.bytes;
      const bool can_ever_fit = most.messages > 0 && size <= most.bytes;
      if (!fits && can_ever_fit && may_wait && w.waiting_bytes <= n.guard.kept.queue_max(true))
        break;
      ++sum.messages;
      sum.bytes += size;
      w.waiting_bytes -= size;
      // Nothing is lost that another member can get, or because the node has ended the connection.
      if (!session_.connection() && (next.share || n.draining.load())) next.exempt = true;
      d.items.push_back(std::move(next));
    }
    if (d.items.empty()) return;
    session_.home().count().queued.sub(d.items.size());
    if (reports) d.reports = *reports;
    reports ? take_reported(d, false) : take(d, false);
  }
}

// Appends the waiting messages of one shared subscription, or of all (0).
void deliveries::take_waiting_shared(uint32_t share, std::vector<core::delivery>& to) {
  const size_t taken = std::erase_if(watch_->waiting, [&](queue_watch::arrival& a) {
    if (!a.what.share || (share && a.what.share != share)) return false;
    watch_->waiting_bytes -= a.what.msg->footprint();
    to.push_back(std::move(a.what));
    return true;
  });
  session_.home().count().queued.sub(taken);
  session_.status().arriving.fetch_sub(static_cast<uint32_t>(taken));
}

// -- publishers that wait -----------------------------------------------------

void deliveries::update_flow() {
  if (has_waiting()) [[unlikely]]
    admit_waiting();
  update_status();
  if (gate()) [[unlikely]]
    report_to_gate();
}

void deliveries::update_status() {
  update_base();
  if (net::connection* c = session_.connection()) {
    const size_t unsent = c->unsent(), low_bytes = session_.node().limits().output_low_bytes();
    const amount now = queued();
    update_lag(unsent, now.messages);
    if (watch_ || now.messages > 0 || unsent > output_max()) update_congestion(unsent, now);
    if (unsent > low_bytes) c->notify_when_drained(low_bytes);
  }
  if (pages_due_) ask_retained();
  if (session_.status().publishers_wait.load()) release_publishers();
}

void deliveries::update_congestion(size_t unsent, amount now) {
  const amount most = capacity(), half = most / 2;
  const bool output_is_full = unsent > output_max();
  if (!watch_ && !output_is_full && !now.exceeds(half / 2)) return;
  queue_watch& w = watch();
  measure_pace(now);

  const flow_state was = session_.status().last_flow();
  // Or a client that stays too slow would get a gate each time that its queue has grown again.
  if (was != flow_state::slow || !w.pace.is_slow()) now = now - base();
  amount low = core::low_mark(most);
  if (was == flow_state::slow) low.messages = half.messages / 2;
  const bool output_is_low = unsent <= session_.node().limits().output_low_bytes();
  const bool is_long =
      has_waiting() || now.exceeds(half) || (w.output_needs_gate && output_is_full);
  const bool is_short = !is_long && !now.exceeds(low) && (!w.output_needs_gate || output_is_low);
  enter(next_flow_state(was, {.is_long = is_long,
                              .is_short = is_short,
                              .output_is_full = output_is_full,
                              .output_is_low = output_is_low,
                              .has_local_queue = has_local_queue(),
                              .is_too_slow = w.pace.is_slow(),
                              .has_waiters = gate() && gate()->status().has_waiters}));
}

// Only this function changes the state. The gate is listed before shards can see that.
void deliveries::enter(flow_state next) {
  receiver_status& status = session_.status();
  const flow_state was = status.last_flow();
  if (next == was) return;
  if (has_gate(next) && !has_gate(was)) begin_gate();
  status.flow.store(next);
  if (!has_gate(next) && has_gate(was)) {
    status.lacks_room.store(false);
    watch_->paced.reset();
    store_sets_rate(false);
  }
  if (!has_gate(next)) watch_->has_downgraded = watch_->output_needs_gate = false;
  if (!holds_publishers(next)) return watch_->grace_period.cancel();
  if (holds_publishers(was)) return;
  session_.home().count().publishers_held.add();
  if (lag_) ++lag_->held;
  if (session_.trace())
    session_.trace()->note("holds_publishers", "",
                           std::to_string(session_.connection()->unsent()) + " bytes unsent");
  begin_grace_period();
}

void deliveries::measure_pace(amount now) {
  const core::outgoing& o = session_.state().to_client;
  const uint64_t average_bytes = now.messages > 0 ? now.bytes / now.messages : 0;
  const net::connection& c = *session_.connection();
  const bool is_disk_slower = watch_->held_packets > 0 && 2 * watch_->held_packets >= o.in_flight();
  const bool queue_waits = now.messages > 0 && (o.in_flight() > 0 || o.window_full());
  // QoS 0 messages pass the queue. The output of other clients counts in end_grace_period().
  const bool output_waits =
      !may_set_pace() && c.blocked() && c.unsent() > session_.node().limits().output_low_bytes();
  watch_->pace.update(
      complete({.acked = acknowledged_so_far(),
                .sent = o.end_sequence(),
                .message_bytes = static_cast<uint32_t>(std::max<uint64_t>(average_bytes, 1)),
                .waits = (queue_waits && !is_disk_slower) || output_waits}));
}

core::client_pace::sample deliveries::complete(core::client_pace::sample s) const {
  const proto::Limits& limits = session_.node().limits();
  const core::session_state& state = session_.state();
  s.now_ms = session_.home().now_ms();
  s.turns = session_.home().count().turns.value();
  s.busy_ns = session_.home().count().busy_ns.value();
  s.may_set_pace = may_set_pace();
  const client& from = static_cast<session&>(session_).client_side();
  s.awaits_own = (state.from_client.unanswered() > 0 || from.awaits_admission()) &&
                 state.from_client.unacknowledged() > 0;
  s.own_progress = state.from_client.next_read() - state.from_client.waiting();
  // While the node does not read the socket, the client's acknowledgements may be waiting there.
  s.feeds_itself = watch_ && watch_->feeds_itself && !from.is_held();
  s.stall_ms = limits.receiver_stall_ms();
  return s;
}

void deliveries::note_response(bool was_paced) {
  if (session_.hook()) session_.hook()->note_response(was_paced);
  if (watch_ && session_.connection() && watch_->pace.note_response(was_paced))
    measure_pace(queued());
}

// It searches the subscriptions only while a queue may be long. That of a group can be elsewhere.
void deliveries::note_published(std::string_view topic) {
  const core::session_state& state = session_.state();
  const bool may_be_long = session_.status().last_flow() != flow_state::free ||
                           (state.shares() && state.to_client.in_flight() > 0);
  if (!may_be_long || (watch_ && watch_->feeds_itself)) return;
  if (receives_own(state, topic)) watch().feeds_itself = true;
}

void deliveries::note_held_packets(size_t count) {
  if (watch_ && std::exchange(watch_->held_packets, count) != count) measure_pace(queued());
}

void deliveries::begin_grace_period() {
  watch_->taken = session_.connection()->bytes_out();
  net::reactor& home = session_.home();
  home.timers().set(watch_->grace_period, home.now_ms() + session_.node().limits().slow_grace_ms());
}

void deliveries::end_grace_period() {
  update_flow();
  const net::connection& c = *session_.connection();
  const bool has_read =
      c.bytes_out() - watch_->taken >= session_.node().limits().output_low_bytes();
  // A stalled disk is no excuse, or it would also stop the publishers of QoS 0 messages.
  const bool waits_for_disk =
      watch_->held_packets > 0 && !c.blocked() && c.bytes_out() > watch_->taken;
  const bool is_paced = gate() && (!watch_->paced->is_of_output || c.unsent() <= output_max());
  const bool is_fast =
      watch_->pace.is_slow() ? has_read && may_set_pace() : has_read || is_paced || waits_for_disk;
  if (holds_publishers(session_.status().last_flow())) is_fast ? begin_grace_period() : mark_slow();
  if (watch_->has_downgraded && !gate() && c.unsent() > output_max() && may_set_pace() &&
      has_local_queue()) {
    watch_->output_needs_gate = true;
    update_flow();
  }
  session_.end_call();
}

void deliveries::mark_slow() {
  log::warn("slow_subscriber", {{"client_id", session_.client_id()},
                                {"address", session_.connection()->peer()},
                                {"unsent_bytes", session_.connection()->unsent()},
                                {"why", "its QoS 0 messages are dropped until it has caught up"}});
  if (session_.trace())
    session_.trace()->note("slow", "", "it no longer causes back-pressure on its publishers");
  enter(flow_state::slow);
  update_flow();
}

void deliveries::release_publishers() {
  const node_context& n = session_.node();
  receiver_status& status = session_.status();
  if (status.is_full(n.arriving_max() / 2) || !status.publishers_wait.exchange(false)) return;
  for (const auto& s : n.shards) caf::anon_send(s, drained{&status});
  for (const auto& r : n.registries) caf::anon_send(r, drained{&status});
}

}  // namespace dunlin
