#include "broker/session/deliveries.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/operate/history/observer.hpp"
#include "broker/routing/queues/group_backlog.hpp"
#include "broker/session/client_host.hpp"
#include "broker/session/expiry_sweep.hpp"
#include "broker/session/group_loans.hpp"
#include "broker/session/observe/events.hpp"
#include "broker/session/queue_watch.hpp"
#include "broker/session/shared_return.hpp"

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
  if (watch_) {
    if (gate()) report_to_gate();
    const bool stays = gate() && gate()->status().is_slowing && may_pace_offline();
    enter(stays ? core::flow_state::paced_offline : core::flow_state::free);
    admit_waiting();
    watch_->pace = {};
    watch_->feeds_itself = false;
    watch_->held_packets = 0;
    if (!stays) watch_.reset();
  }
  lag_ && lag_->dropped() > 0 ? lag_->end_connection() : lag_.reset();
  release_publishers();
}

void deliveries::end() {
  expiry_sweep::forget(session_);
  lag_.reset();
  if (watch_) enter(core::flow_state::free);
}

void deliveries::take(deliver& d, bool ended) {
  client_host& s = session_;
  core::outgoing& to_client = s.state().to_client;
  const uint64_t now = s.home().now_ms();
  core::tally t;
  const auto arrived = static_cast<uint32_t>(d.items.size());
  if (ended || s.past().include(d)) [[unlikely]] {
    return_past(d.items);
  } else if (d.page) {
    note_page(d);
  }
  net::connection* c = s.connection();
  const settings& in_force = s.node().in_force();
  if (in_force.observes) [[unlikely]]
    for (auto& item : d.items) to_client.observe(item);
  core::outgoing::limits queue = in_force.queue();
  queue.memory_max = s.node().guard.kept.queue_max(c != nullptr);
  if (s.status().is_stored()) [[unlikely]] {
    if (c) t.sent_from = c->output_end();
    s.storage().arrived(s, d, queue);
  }
  if (!c) return_late(d.items);
  if (in_force.limits.queue_full() == proto::Limits::DROP_OLDEST) [[unlikely]] {
    take_dropping_oldest(d.items, queue, t);
  } else if (s.status().is_stored()) [[unlikely]] {
    s.storage().enqueue(s, d.items, queue, t);
  }
  if (c) {
    std::string& out = c->out();
    const bool slow = s.status().is_slow();
    const size_t most = output_max();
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

// Each message is queued whatever the limits say, and then the oldest ones go. A queue that is over
// its limits already keeps its size. A message that alone is over them costs no other one.
void deliveries::take_dropping_oldest(std::vector<core::delivery>& items,
                                      const core::outgoing::limits& l, core::tally& t) {
  core::outgoing& first = session_.state().to_client;
  session_storage& storage = session_.storage();
  const bool stored = session_.status().is_stored();
  net::connection* c = session_.connection();
  const uint64_t now = session_.home().now_ms();
  const bool slow = session_.status().is_slow();
  const size_t most = output_max();
  const core::outgoing::limits lifted{.queue_qos0 = l.queue_qos0, .memory_max = l.memory_max};
  const auto messages = [&] { return first.queued_messages() + backlog().messages; };
  const auto bytes = [&] { return first.queued_bytes() + backlog().bytes; };
  // A message that the store refuses must not cost one that was acknowledged.
  const bool refused = stored && storage.refuses_messages();
  for (core::delivery& d : items) {
    const size_t messages_max = std::max<size_t>(l.messages_max, messages());
    const uint64_t bytes_max = std::max(l.bytes_max, bytes());
    const bool displaces = !refused && !d.exempt && d.msg->footprint() <= bytes_max;
    const core::outgoing::limits& own = displaces ? lifted : l;
    const bool room = c && (c->unsent() <= most || (!slow && d.qos == 0));
    if (!stored || !storage.enqueue_one(session_, d, own, t))
      first.offer(std::move(d), own, now, c ? &c->out() : nullptr, room, t);
    while (displaces && (messages() > messages_max || bytes() > bytes_max))
      if (!first.drop_oldest(now, t)) storage.drop_oldest(session_, t);
  }
  items.clear();
  if (stored) storage.end_enqueue(session_);
}

session_storage::amount deliveries::backlog() const {
  return session_.status().is_stored() ? session_.storage().backlog(session_)
                                       : session_storage::amount{};
}

size_t deliveries::output_max() const {
  const proto::Limits& limits = session_.node().limits();
  const uint64_t left = session_.node().guard.kept.queue_max(true);
  return std::min<uint64_t>(limits.output_high_bytes(),
                            std::max<uint64_t>(limits.output_low_bytes(), left));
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
    to_client.pump(s.home().now_ms(), out, sent + output_max(), t);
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
    const size_t paged = session_.node().queues ? backlog().messages : 0;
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

// -- shared subscriptions -----------------------------------------------------

void deliveries::dispatch_again(std::vector<core::delivery> messages,
                                const std::vector<core::filter_parts>& shared) {
  dunlin::return_loans(session_, messages);
  if (messages.empty()) return;
  const node_context& n = session_.node();
  uint64_t gone = messages.size();
  for (const auto& s : shared) {
    const uint32_t share = core::share_of(s.group.view(), s.filter.view());
    const bool everywhere = node_context::in_every_shard(s.filter.view());
    std::vector<std::vector<mqtt::message_ptr>> by_shard(n.shards.size());
    for (auto& d : messages)
      if (d.share == share) {
        by_shard[n.shard_of(everywhere ? d.msg->topic() : s.filter.view())].push_back(
            std::move(d.msg));
        d.share = 0;
        --gone;
      }
    for (size_t i = 0; i < by_shard.size(); ++i)
      if (!by_shard[i].empty())
        caf::anon_send(n.shards[i],
                       dunlin::dispatch_again{s.filter, s.group, std::move(by_shard[i]), true,
                                              session_.status().queue});
  }
  // The subscription of the others has ended since.
  if (gone && n.observer) observe_session_end(session_, messages);
  if (gone) session_.home().count().dropped[metrics::drop_reason::session_ended].add(gone);
  core::tally rest;
  for (auto& d : messages)
    if (d.msg && d.stored) rest.finished.push_back({std::move(d.msg), d.share});
  if (session_.status().is_stored()) session_.storage().progress(session_, rest);
}

void deliveries::return_all(const std::vector<core::filter_parts>& shared) {
  pages_due_.reset();
  const auto all = session_.past().shared(shared);
  std::vector<std::shared_ptr<backlog_part>> backlogs;
  backlogs.reserve(all.size());
  for (const core::filter_parts& group : all) backlogs.push_back(take_backlog(group));
  core::tally t;
  dispatch_again(session_.state().to_client.take_shared(t), all);
  count(t);
  for (auto& b : backlogs) hand_over(session_, std::move(b));  // behind those in flight
}

std::vector<core::delivery> deliveries::take_unsent(uint32_t share) {
  core::tally t;
  auto messages = session_.state().to_client.take_unsent_shared(share, t);
  if (watch_) take_waiting_shared(share, messages);
  count(t);
  return messages;
}

void deliveries::return_unsent(uint32_t share) {
  dispatch_again(take_unsent(share), session_.state().shared_subscriptions());
}

void deliveries::return_unsent(const dunlin::return_unsent& request) {
  const std::string_view group = request.group.view(), filter = request.filter.view();
  const core::filter_ptr text(mqtt::shared_filter{group, filter}.text());
  const core::filter_parts parts(text);
  hand_over(session_, take_backlog(parts));
  dispatch_again(take_unsent(core::share_of(group, filter)), {parts});
}

void deliveries::return_loans(uint32_t share) {
  if (!session_.node().queues || core::loan_of(share) == 0) return;
  auto unsent = take_unsent(core::loan_of(share));
  dunlin::return_loans(session_, unsent);
}

std::shared_ptr<backlog_part> deliveries::take_backlog(const core::filter_parts& of,
                                                       size_t paged_min) {
  queue_directory* queues = session_.node().queues.get();
  const group_name g{of.filter, of.group};
  if (!queues || session_.storage().shared_backlog(session_, g.share()).messages < paged_min ||
      !queues->open(g))
    return nullptr;
  std::shared_ptr<backlog_part> part(new backlog_part{g, session_.status().queue});
  queues->hold(part->queue, g);
  core::tally t;
  std::vector<core::delivery> unstored, late;
  for (core::delivery& d : session_.state().to_client.take_unsent_shared(g.share(), t))
    d.stored ? part->first.push_back(std::move(d)) : unstored.push_back(std::move(d));
  session_.storage().take_shared(session_, g.share(), part->rest);
  t.given_back += part->rest.size();
  if (watch_) take_waiting_shared(g.share(), late);
  for (core::delivery& d : late)
    d.stored ? part->rest.add(std::move(d)) : unstored.push_back(std::move(d));
  count(t);
  dispatch_again(std::move(unstored), {of});
  return part;
}

// Messages that were on their way when the session ended or began anew. Only those of shared
// subscriptions are still wanted.
void deliveries::return_past(std::vector<core::delivery>& items) {
  dispatch_again(std::exchange(items, {}), session_.past().shared());
}

// Messages that were on their way when the client went. Those that it can keep join its queue, in
// order. The shards ask for them if another member is connected.
void deliveries::return_late(std::vector<core::delivery>& items) {
  if (!session_.state().shares() && session_.past().groups() == 0) return;
  for (core::delivery& d : items)
    if (d.share && !d.kept_offline && d.qos > 0) d.kept_offline = d.exempt = true;
  const auto stays = [](const core::delivery& d) { return !d.share || d.kept_offline; };
  const auto from = std::stable_partition(items.begin(), items.end(), stays);
  std::vector<core::delivery> back(std::make_move_iterator(from),
                                   std::make_move_iterator(items.end()));
  items.erase(from, items.end());
  dispatch_again(std::move(back), session_.past().shared(session_.state().shared_subscriptions()));
}

void deliveries::forget_finished_groups() {
  if (!has_waiting()) forget_groups_without_messages(session_);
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
  if (lag_->paused) resume_rules_if_drained();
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
    const session_storage::amount expired = session_.storage().expired_backlog(session_);
    f.queued_messages += backlog().messages - expired.messages;
    f.queued_bytes += backlog().bytes - expired.bytes;
    f.backlog = {session_.status().queue, o.end_sequence(), backlog().messages - expired.messages};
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
