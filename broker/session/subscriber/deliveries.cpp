#include "broker/session/subscriber/deliveries.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/operate/history/observer.hpp"
#include "broker/session/client.hpp"
#include "broker/session/connect/changed_rights.hpp"
#include "broker/session/observe/events.hpp"
#include "broker/session/subscriber/disk_queue.hpp"
#include "broker/session/subscriber/expiry_sweep.hpp"
#include "broker/session/subscriber/group_loans.hpp"
#include "broker/session/subscriber/paused_rules.hpp"
#include "broker/session/subscriber/queue_watch.hpp"
#include "broker/session/subscriber/session_queue.hpp"
#include "broker/session/subscriber/shared_return.hpp"

namespace dunlin {
namespace {

// The node's limit or the client's, whichever is lower.
uint16_t lower(uint32_t of_node, uint16_t of_client) {
  return static_cast<uint16_t>(std::min<uint32_t>(of_node, of_client));
}

// Whether it has retained messages for a new subscription. The store has no copy of those.
bool has_retained(const core::outgoing& o) {
  bool found = false;
  o.for_each_from(0, [&](const core::delivery& d, auto, bool) {
    found = d.msg && d.retain && !d.stored;
    return !found;
  });
  return found;
}

// Not inline, because its caller runs for each message, and seldom needs it.
[[gnu::noinline]] bool receives_own(const core::session_state& state, std::string_view topic) {
  const auto receives = [topic](const auto& entry) {
    const std::string_view filter = entry.first.view();
    const auto shared = mqtt::parse_shared(filter);
    return !entry.second.options.no_local && mqtt::matches(shared ? shared->filter : filter, topic);
  };
  return std::ranges::any_of(state.subscriptions(), receives);
}

// Each message is queued whatever the limits say, and then the oldest ones go. A queue that is over
// its limits already keeps its size. A message that alone is over them costs no other one.
void take_dropping_oldest(client_host& s, std::vector<core::delivery>& items,
                          const core::outgoing::limits& l, core::tally& t) {
  core::outgoing& first = s.state().to_client;
  net::connection* c = s.connection();
  const uint64_t now = s.home().now_ms();
  const bool slow = s.status().is_slow();
  const size_t most = output_max(s);
  const core::outgoing::limits lifted{.queue_qos0 = l.queue_qos0, .memory_max = l.memory_max};
  const auto messages = [&] { return queue_length(s).messages; };
  const auto bytes = [&] { return queue_length(s).bytes; };
  // A message that the store refuses must not cost one that was acknowledged.
  const bool refused = s.status().is_stored() && s.storage().refuses_messages();
  for (core::delivery& d : items) {
    const size_t messages_max = std::max<size_t>(l.messages_max, messages());
    const uint64_t bytes_max = std::max(l.bytes_max, bytes());
    const bool displaces = !refused && !d.exempt && d.msg->footprint() <= bytes_max;
    const core::outgoing::limits& own = displaces ? lifted : l;
    const bool room = c && (c->unsent() <= most || (!slow && d.qos == 0));
    if (!disk_queue(s, s.deliveries()).take(d, own, now, t))
      first.offer(std::move(d), own, now, c ? &c->out() : nullptr, room, t);
    while (displaces && (messages() > messages_max || bytes() > bytes_max))
      if (!first.drop_oldest(now, t)) disk_queue(s, s.deliveries()).drop_oldest(t);
  }
  items.clear();
  disk_queue(s, s.deliveries()).let_go();
}

}  // namespace

deliveries::deliveries(client_host& s) : session_(s) {}
deliveries::~deliveries() = default;

// -- messages -----------------------------------------------------------------

void deliveries::connect(const connect_request& r) {
  client_host& s = session_;
  const proto::Limits& limits = s.node().limits();
  std::string& out = s.connection()->out();
  core::tally t{.sent_from = s.connection()->output_end()};
  s.state().to_client.connect(
      {r.ver, lower(limits.inflight_max(), std::min(r.receive_max, r.listener->inflight_max)),
       r.packet_bytes_max, lower(limits.topic_alias_client_max(), r.topic_alias_max)});
  if (s.status().is_stored()) s.storage().refill(s);
  begin_base();
  // The first part of what waits: many clients that come back together must not hold up others. The
  // rest follows as the client takes it.
  s.state().to_client.pump(s.home().now_ms(), out, limits.output_low_bytes(), t);
  count(t);
  // When all of that had expired, nothing waits for the client, and there may be more on the disk.
  if (s.status().is_stored() && !s.state().to_client.has_sendable()) pump();
  update_flow();
}

void deliveries::disconnect() {
  session_.state().to_client.disconnect();
  if (watch_ && !watch_->disconnect()) watch_.reset();
  lag_ && lag_->dropped() > 0 ? lag_->end_connection() : lag_.reset();
  release_publishers();
}

void deliveries::end() {
  expiry_sweep::forget(session_);
  lag_.reset();
  if (watch_) watch_->enter(core::flow_state::free);
}

void deliveries::receive(deliver& d, bool ended) {
  if (watch_) [[unlikely]]
    watch_->note_arrival(d);
  const bool waits = !ended && must_wait(d);
  if (waits) [[unlikely]]
    use_watch().set_aside(d);
  enqueue(d, ended);
  if (waits) [[unlikely]]
    update_flow();
  else if (watch_) [[unlikely]]
    watch_->note_taken();
}

void deliveries::take(deliver& d, bool ended) {
  client_host& s = session_;
  core::outgoing& to_client = s.state().to_client;
  const uint64_t now = s.home().now_ms();
  core::tally t;
  const auto arrived = static_cast<uint32_t>(d.items.size());
  if (ended || s.past().include(d)) [[unlikely]] {
    return_past(s, d.items);
  } else if (d.page) {
    note_page(d);
  }
  net::connection* c = s.connection();
  if (!c && !d.items.empty()) limit_suspensions(s, d.items, t);
  const settings& in_force = s.node().in_force();
  if (in_force.observes) [[unlikely]]
    for (auto& item : d.items) to_client.observe(item);
  core::outgoing::limits queue = in_force.queue();
  queue.memory_max = s.node().guard.kept.queue_max(c != nullptr);
  if (s.status().is_stored()) [[unlikely]] {
    if (c) t.sent_from = c->output_end();
    s.storage().arrived(s, d, queue);
    return_to_withheld_groups(s, d.items);
  } else if (s.past().groups() > 0) [[unlikely]] {
    return_to_withheld_groups(s, d.items);
  }
  if (!c) return_late(s, d.items);
  if (in_force.limits.queue_full() == proto::Limits::DROP_OLDEST) [[unlikely]] {
    take_dropping_oldest(s, d.items, queue, t);
  } else if (s.status().is_stored()) [[unlikely]] {
    disk_queue(s, *this).take(d.items, queue, t);
  }
  if (c) {
    std::string& out = c->out();
    const bool slow = s.status().is_slow();
    const size_t most = output_max(s);
    for (auto& item : d.items) {
      // Publishers wait while the output is full; only a slow client loses QoS 0 messages.
      const bool room = c->unsent() <= most || (!slow && item.qos == 0);
      to_client.offer(std::move(item), queue, now, &out, room, t);
    }
    c->changed();
    if (d.read_ns) s.home().count().delivery_times.add(net::monotonic_ns() - d.read_ns);
  } else {
    for (auto& item : d.items) to_client.offer(std::move(item), queue, now, nullptr, false, t);
  }
  count(t);
  s.status().arriving.fetch_sub(arrived);
  // When memory is short, also a message that the client could get at once goes to the backlog.
  // A worker may not acknowledge before it has a whole batch.
  if (c && s.status().is_stored() &&
      (to_client.in_flight() == 0 ||
       (s.node().queues && s.state().shares() && !to_client.window_full()))) [[unlikely]]
    pump();
  update_status();
}

// One message at a time, since take() only counts what it drops.
void deliveries::take_reported(deliver& d, bool ended) {
  if (ended || session_.past().include(d)) return take(d, ended);
  const auto dropped = [&counts = session_.home().count().dropped] {
    using metrics::drop_reason;
    return counts[drop_reason::queue_full].value() + counts[drop_reason::memory_full].value() +
           counts[drop_reason::slow_subscriber].value() + counts[drop_reason::too_large].value();
  };
  const auto& missed = session_.home().count().dropped[metrics::drop_reason::not_connected];
  const proto::Limits& limits = session_.node().limits();
  const bool displaces = limits.queue_full() == proto::Limits::DROP_OLDEST;
  std::vector<core::delivery> all = std::exchange(d.items, {});
  if (all.empty() || d.page != 0) take(d, false);
  deliver one{.items = {}, .generation = d.generation};
  std::vector<core::amount> costs(d.reports.size());
  for (core::delivery& item : all) {
    const mqtt::message_ptr msg = item.msg;
    const uint64_t before = dropped(), missed_before = missed.value();
    one.items.clear();
    one.items.push_back(std::move(item));
    take(one, false);
    const bool taken =
        dropped() == before || (displaces && msg->footprint() <= limits.queue_bytes_max());
    // QoS 0 for an offline session. An inbound rule owes it nothing.
    const bool is_missed = missed.value() != missed_before;
    for (size_t i = 0; i < d.reports.size(); ++i)
      if (d.reports[i]->note(*msg, taken && (!is_missed || d.reports[i]->is_of_rule()))) {
        costs[i] += {1, msg->footprint()};
        break;
      }
  }
  if (!session_.connection() || !lag_ || !pauses_rules()) return;
  if (!lag_->paused) lag_->paused = std::make_shared<paused_rules>(session_);
  for (size_t i = 0; i < d.reports.size(); ++i) lag_->paused->add(d.reports[i]->pause(), costs[i]);
}

void deliveries::pump() {
  client_host& s = session_;
  core::outgoing& to_client = s.state().to_client;
  net::connection* c = s.connection();
  if (!c) return;
  if (s.hook() && s.state().shares()) s.hook()->window_changed();
  // What goes makes room for more from a long queue. All of it may have expired, so that no answer
  // of the client would call this function again.
  for (size_t left = ~size_t{0};; left = to_client.queued_messages()) {
    if (s.status().is_stored()) s.storage().refill(s);
    if (!to_client.has_sendable() || to_client.queued_messages() == left) return;
    core::tally t{.sent_from = c->output_end()};
    std::string& out = c->out();
    const size_t sent = out.size() - c->unsent();  // these bytes are still in front
    to_client.pump(s.home().now_ms(), out, sent + output_max(s), t);
    count(t);
    c->changed();
    if (!s.status().is_stored()) return;
  }
}

void deliveries::acknowledged(core::tally& t) {
  if (session_.hook()) {
    if (!t.finished.empty()) report_finished(session_, t);  // before the hook stores them
    session_.hook()->acknowledged(t);
  }
  count(t);
  if (session_.status().is_stored()) {
    session_.storage().refill(session_);
    if (pages_due_) ask_retained();
  }
  if (session_.state().to_client.has_sendable()) {
    pump();
    update_flow();
  } else if (watch_) {
    update_flow();
  } else if (lag_ && session_.connection()) {  // a session with drops keeps lag_ while offline
    update_lag(session_.connection()->unsent(), session_.state().to_client.queued_messages());
  }
}

void deliveries::count(core::tally& t) {
  using metrics::drop_reason;
  if (!t.finished.empty()) [[unlikely]]
    report_finished(session_, t);
  if (session_.status().is_stored()) [[unlikely]]
    session_.storage().progress(session_, t);
  expiry_sweep::watch(session_, t.expiry_ms);
  auto& c = session_.home().count();
  const uint64_t dropped = t.queue_full + t.memory_full + t.slow_subscriber + t.too_large +
                           t.session_ended + t.not_connected;
  c.queued.add(t.queued - t.delivered - t.expired - t.refused - t.given_back - dropped);
  c.delivered.add(t.delivered);
  if (session_.trace()) [[unlikely]]
    session_.trace()->tally(t);
  for (uint8_t q = 0; q < 3; ++q)
    if (t.sent[q]) {
      c.sent[q].add(t.sent[q]);
      c.packets_sent[mqtt::packet_type::publish].add(t.sent[q]);
    }
  if (session_.state().shares()) {  // shards choose a member by these
    const core::outgoing& o = session_.state().to_client;
    const size_t paged = session_.node().queues ? backlog_length(session_).messages : 0;
    session_.status().window_full.store(o.window_full() || paged > 0, std::memory_order_relaxed);
    session_.status().unfinished.store(
        static_cast<uint32_t>(o.in_flight() + o.queued_messages() + paged),
        std::memory_order_relaxed);
    if (session_.hook()) session_.hook()->window_changed();
  }
  if ((dropped | t.expired | t.refused) == 0 && !t.steps) return;
  c.expired.add(t.expired);
  c.refused.add(t.refused);
  note_lost(t);
  c.dropped[drop_reason::queue_full].add(t.queue_full);
  c.dropped[drop_reason::memory_full].add(t.memory_full);
  c.dropped[drop_reason::slow_subscriber].add(t.slow_subscriber);
  c.dropped[drop_reason::too_large].add(t.too_large);
  c.dropped[drop_reason::session_ended].add(t.session_ended);
  c.dropped[drop_reason::not_connected].add(t.not_connected);
}

// -- back-pressure ------------------------------------------------------------

queue_watch& deliveries::use_watch() {
  if (!watch_) watch_ = std::make_unique<queue_watch>(session_);
  return *watch_;
}

gate_listing* deliveries::gate() const { return watch_ ? watch_->gate() : nullptr; }
core::amount deliveries::base() const { return watch_ ? watch_->base() : core::amount{}; }

void deliveries::begin_base() {
  if (!watch_ && session_.status().is_stored() &&
      queue_length(session_).exceeds(queue_capacity(session_) / 4))
    use_watch().begin_base();
}

bool deliveries::must_wait(const deliver& d) const {
  const core::amount most = queue_capacity(session_);
  // Without a watch, three quarters of the queue are free.
  if (!watch_ && d.items.size() <= most.messages / 2 &&
      d.items.size() * session_.node().limits().packet_bytes_max() <= most.bytes / 2) [[likely]]
    return false;
  if (!session_.connection() && !keeps_waiting_offline(session_)) return false;
  if (session_.past().include(d) || !has_local_queue(session_)) return false;
  if (watch_ && watch_->has_waiting()) return true;
  if (d.page) return false;  // retained messages are requested only when there is room
  core::amount sum = queue_length(session_) - base();
  const bool queues_qos0 = session_.node().limits().queue_qos0();
  for (const core::delivery& item : d.items)
    if (item.qos > 0 || queues_qos0) sum += {1, item.msg->footprint()};
  return sum.exceeds(most) && (!watch_ || watch_->keeps_up());
}

void deliveries::update_flow() {
  if (watch_ && watch_->has_waiting()) [[unlikely]]
    watch_->admit_waiting();
  update_status();
  if (watch_) [[unlikely]]
    watch_->report_to_gate();
}

void deliveries::update_status() {
  if (watch_) watch_->update_base();
  if (net::connection* c = session_.connection()) {
    const size_t unsent = c->unsent(), low_bytes = session_.node().limits().output_low_bytes();
    const core::amount length = queue_length(session_);
    update_lag(unsent, length.messages);
    if (watch_ || unsent > output_max(session_) ||
        (length.messages > 0 && length.exceeds(queue_capacity(session_) / 4)))
      use_watch().update(length);
    if (unsent > low_bytes) c->notify_when_drained(low_bytes);
  }
  if (pages_due_) ask_retained();
  if (session_.status().publishers_wait.load()) release_publishers();
}

void deliveries::release_publishers() {
  const node_context& n = session_.node();
  receiver_status& status = session_.status();
  if (status.is_full(n.arriving_max() / 2) || !status.publishers_wait.exchange(false)) return;
  for (const auto& s : n.shards) caf::anon_send(s, drained{&status});
  for (const auto& r : n.registries) caf::anon_send(r, drained{&status});
}

// For an inbox, the node that writes to it pauses them.
bool deliveries::pauses_rules() const {
  return gate() || (has_local_queue(session_) &&
                    (queue_length(session_) - base()).exceeds(queue_capacity(session_) / 2));
}

void deliveries::note_holding() {
  session_.home().count().publishers_held.add();
  if (lag_) ++lag_->held;
  if (session_.trace())
    session_.trace()->note("holds_publishers", "",
                           std::to_string(session_.connection()->unsent()) + " bytes unsent");
}

void deliveries::note_response(bool was_paced) {
  if (session_.hook()) session_.hook()->note_response(was_paced);
  if (watch_ && session_.connection() && watch_->pace().note_response(was_paced))
    watch_->measure_pace(queue_length(session_));
}

// It searches the subscriptions only while a queue may be long. That of a group can be elsewhere.
void deliveries::note_published(std::string_view topic) {
  const core::session_state& state = session_.state();
  const bool may_be_long = session_.status().last_flow() != core::flow_state::free ||
                           (state.shares() && state.to_client.in_flight() > 0);
  if (!may_be_long || (watch_ && watch_->feeds_itself())) return;
  if (receives_own(state, topic)) use_watch().note_own_message();
}

core::client_pace::sample deliveries::complete(core::client_pace::sample s) const {
  const core::incoming& in = session_.state().from_client;
  const client& from = session_.client_side();
  s.now_ms = session_.home().now_ms();
  s.turns = session_.home().count().turns.value();
  s.busy_ns = session_.home().count().busy_ns.value();
  s.may_set_pace = may_set_pace(session_);
  s.awaits_own = (in.unanswered() > 0 || from.awaits_admission()) && in.unacknowledged() > 0;
  s.own_progress = in.next_read() - in.waiting();
  // While the node does not read the socket, the client's acknowledgements may be waiting there.
  s.feeds_itself = watch_ && watch_->feeds_itself() && !from.is_held();
  s.stall_ms = session_.node().limits().receiver_stall_ms();
  return s;
}

void deliveries::resume_pacing() {
  begin_base();
  use_watch().resume();
}

void deliveries::end_offline_pacing() {
  if (session_.connection() || !watch_) return;
  const bool had_waiting = watch_->has_waiting();
  watch_->enter(core::flow_state::free);
  watch_->admit_waiting();
  if (had_waiting) announce_absence(session_);  // they may belong to a group that it has left
  watch_.reset();
}

// -- retained messages for new subscriptions ----------------------------------

void deliveries::note_page(const deliver& d) {
  if (!pages_due_) {
    pages_due_ = std::make_unique<std::vector<page_due>>();
    session_.storage().awaits_retained(session_, true);
  }
  pages_due_->push_back({d.shard, d.page});
}

void deliveries::note_lost_retained() {
  pages_due_ = std::make_unique<std::vector<page_due>>(1, page_due{0, 0});
}

bool deliveries::take_lost_retained() {
  return pages_due_ &&
         std::erase_if(*pages_due_, [](const page_due& p) { return p.page == 0; }) > 0;
}

// Asks for the next pages of retained messages when the present ones are sent. While the client is
// offline the rest waits.
void deliveries::ask_retained() {
  constexpr size_t queued_max = 128;
  const node_context& n = session_.node();
  const net::connection* c = session_.connection();
  if (!c || session_.state().to_client.queued_messages() > queued_max ||
      c->unsent() > n.limits().output_low_bytes())
    return;
  for (const page_due& p : std::exchange(*pages_due_, {}))
    caf::anon_send(n.shards[p.shard], more_retained{&session_.status(), p.page});
  if (session_.status().is_stored() && has_retained(session_.state().to_client)) return;
  pages_due_.reset();
  session_.storage().awaits_retained(session_, false);
}

// -- for operators ------------------------------------------------------------

// One line a minute on each reactor: a client that is slow to acknowledge is at the limit for long.
static void tell_full_window(const session_base& s) {
  constexpr uint64_t told_every_ms = 60'000;
  static thread_local uint64_t told_ms = 0;
  const uint64_t now_ms = s.home().now_ms();
  if (told_ms != 0 && now_ms - told_ms < told_every_ms) return;
  told_ms = now_ms;
  log::info("messages_wait_for_acknowledgements",
            {{"client_id", s.client_id()}, {"key", "limits.inflight_max"}});
}

// Messages that the client misses though it has subscribed and may come back. For each reason, the
// first one since its last connection ended is an event, which counts the others.
void deliveries::note_lost(const core::tally& t) {
  if (t.steps)
    for (const core::delivery_step& s : *t.steps)
      if (s.share && s.what == core::delivery_step::kind::dropped)
        session_.node().share_drops.add(core::group_share(s.share), 1);
  if (auto* observer = session_.node().observer)
    observer->delivered(session_.client_id(),
                        session_.connection() ? session_.connection()->opened_ms : 0, t);
  const std::pair<std::string_view, uint64_t> all[] = {{"expired", t.expired},
                                                       {"too_large", t.too_large},
                                                       {"slow_subscriber", t.slow_subscriber},
                                                       {"memory_full", t.memory_full},
                                                       {"queue_full", t.queue_full}};
  for (const auto& [reason, lost] : all) {
    if (lost == 0) continue;
    if (!lag_) {
      lag_ = std::make_unique<operate::lag>(this, &deliveries::describe_lag);
      lag_->offline = session_.connection() == nullptr;
    }
    if (auto count = lag_->add_dropped(lost, reason, wall_clock_ms()))
      note_dropped(session_, reason, std::move(count));
    if (session_.status().is_stored()) session_.storage().dropped(session_, reason, lost);
  }
}

void deliveries::update_lag(size_t unsent, size_t queued) {
  const core::outgoing& o = session_.state().to_client;
  if (queued > 0 && o.in_flight() >= session_.node().limits().inflight_max())
    tell_full_window(session_);
  const bool much = unsent > session_.node().limits().output_low_bytes();
  const bool behind = much || queued > 0 || o.in_flight() >= operate::lag::in_flight_min;
  if (!lag_ && !behind) return;
  if (!lag_) lag_ = std::make_unique<operate::lag>(this, &deliveries::describe_lag);
  if (lag_->paused && !pauses_rules()) lag_->paused.reset();
  lag_->set_unsent(much ? unsent : 0);  // little is gone before the next call
  lag_->observe(behind, o.first_sequence(), o.end_sequence(), session_.home().now_ms());
}

void deliveries::look_at_silent_client() {
  const core::outgoing& o = session_.state().to_client;
  if (lag_ || o.in_flight() == 0) return;
  lag_ = std::make_unique<operate::lag>(this, &deliveries::describe_lag);
  lag_->observe(false, o.first_sequence(), o.end_sequence(), session_.home().now_ms());
}

operate::slow_subscriber deliveries::describe_lag(const void* owner, uint64_t now_ms) {
  const auto& d = *static_cast<const deliveries*>(owner);
  operate::session_facts f;
  d.describe(f);
  operate::slow_subscriber s;
  s.client_id = d.session_.client_id();
  if (const auto* c = d.session_.connection()) s.address = c->peer();
  s.unsent_bytes = f.unsent_bytes;
  s.queued_messages = f.queued_messages;
  s.queued_bytes = f.queued_bytes;
  s.in_flight = f.in_flight;
  s.latency_ms = d.lag_->latency_ms(now_ms);
  s.behind_ms = d.lag_->behind_ms(now_ms);
  s.held = d.lag_->held;
  s.dropped = f.drops.count;
  s.backlog = f.backlog;
  s.slow = f.slow;
  return s;
}

void deliveries::describe(operate::session_facts& f) const {
  const core::outgoing& o = session_.state().to_client;
  f.queued_messages = o.queued_messages();
  f.queued_bytes = o.queued_bytes();
  // Without those that have expired. It does not search all of a long queue: a list asks many
  // clients.
  size_t patience = 1000;
  const uint64_t now_ms = session_.home().now_ms();
  o.for_each_from(o.end_sequence() - o.first_sequence(), [&](const auto& d, auto, bool) {
    if (!d.msg->expired(now_ms)) return --patience > 0;
    --f.queued_messages;
    f.queued_bytes -= d.msg->footprint();
    return true;
  });
  if (session_.status().is_stored()) {
    const core::amount expired = expired_on_disk(session_);
    f.queued_messages += backlog_length(session_).messages - expired.messages;
    f.queued_bytes += backlog_length(session_).bytes - expired.bytes;
    f.backlog = {session_.status().queue, o.end_sequence(),
                 backlog_length(session_).messages - expired.messages};
  }
  f.in_flight = o.in_flight();
  if (lag_) f.drops = lag_->drops();
  const net::connection* c = session_.connection();
  if (!c) return;
  f.unsent_bytes = c->unsent();
  f.holds_publishers = holds_publishers(session_.status().last_flow());
  f.slow = session_.status().is_slow();
}

}  // namespace dunlin
