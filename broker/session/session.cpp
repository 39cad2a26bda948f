#include "broker/session/session.hpp"
#include "broker/access/catalog/certificates.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/invariant.hpp"
#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/operate/history/observer.hpp"
#include "broker/session/command_link.hpp"
#include "broker/session/connect/changed_rights.hpp"
#include "broker/session/connect/foreign_session.hpp"
#include "broker/session/connect/handshake.hpp"
#include "broker/session/observe/events.hpp"
#include "broker/session/observe/presence.hpp"
#include "broker/session/observe/user_index.hpp"
#include "broker/session/ownership/wills.hpp"
#include "broker/session/replies.hpp"
#include "broker/session/subscriber/expiry_sweep.hpp"
#include "broker/session/subscriber/group_loans.hpp"
#include "broker/session/subscriber/shared_return.hpp"
#include "broker/session/subscriber/subscriptions.hpp"
#include "runtime/carried.hpp"

namespace dunlin {

using mqtt::reason;

namespace {

const char* why_certificate_is_revoked(const client& c) {
  if (c.login() && c.login()->certificate()) return c.login()->certificate()->revoked.load();
  const net::tls_details& tls = c.owner().connection()->tls();
  if (!c.listener() || tls.certificate_end_ms() == 0) return nullptr;
  const auto trust = c.owner().node().trust_of(c.listener()->name());
  return trust ? tls.certificate_withdrawal(*trust) : nullptr;
}

void leave_if_banned(client_host& s, const client& c) {
  if (!s.connection()) return;
  if (const char* why = why_certificate_is_revoked(c)) {
    drop_will(s);
    return s.disconnect(departure::by_server, reason::not_authorized, why);
  }
  const auto ban =
      s.node().guard.banned({s.client_id(), s.state().user_name(), s.connection()->peer()});
  // DISCONNECT has no code of its own for a ban [MQTT-3.14.2-1].
  if (ban) s.disconnect(departure::by_server, reason::administrative_action, ban->why);
}

// Roles may let several users have the same client ID.
bool belongs_to_another(const session_base& s, const connect_request& r) {
  const std::string_view user = s.user().user_name;
  return r.role && r.role->enforced() && !user.empty() && user != r.user_name;
}

// None of them gets what waits for another, unless the login was only rotated.
bool ends_with_its_user(session_base& s, const connect_request& r) {
  if (!belongs_to_another(s, r)) return false;
  if (s.state().expiry_s() == 0) return true;  // also when begin() has discarded it already
  std::vector<std::string> filters;
  for (const auto& [filter, subscription] : s.state().subscriptions())
    filters.emplace_back(filter.view());
  return !may_resume_session(s.node(), r, s.user().user_name, filters);
}

// The client came back on another reactor than the session's: its connection moves to `home`, and
// the message comes again.
void fetch(session_actor who, net::reactor& home, attach_connection& a) {
  net::connection_ptr c = std::move(a.connection);
  net::move_connection(
      std::move(c), home,
      [a = std::move(a), who = std::move(who)](net::connection_ptr arrived) mutable {
        a.connection = std::move(arrived);
        caf::anon_send(who, std::move(a));
      });
}

void report_presence(session_base& s, rules::client_event_kind kind) {
  if (!s.connection() || !has_status_rule(s.node(), s.client_id())) return;
  rules::client_event e = presence_event(kind, s.client_id(), *s.connection());
  if (!s.storage().sends_status_event(e))
    send_status_event(s.node(), std::move(e), s.hook() ? s.hook()->claim_number() : 0);
}

// The storage reports the end of a session that it keeps beyond this process.
void report_end(session_base& s, end_reason why) {
  const bool is_persistent = s.state().expiry_s() > 0;
  if (why == end_reason::stays_on_disk && is_persistent) return;
  const std::string_view cause = why == end_reason::elsewhere ? "clean_start"
                                 : why == end_reason::deleted ? "deleted"
                                                              : "expired";
  if (s.trace()) s.trace()->note("session_ended", cause);
  if (is_persistent || s.status().is_stored()) note_session_end(s, cause);
}

}  // namespace

// This is the size of a block of the allocator. The next block is 256 bytes larger, for each idle
// session.
static_assert(sizeof(caf::actor_storage<session>) <= 1536);

session::session(caf::actor_config& c, node_context& n, std::string_view client_id)
    : client_host(c, n, client_id), deliveries_(*this), client_(*this) {}

session::~session() {
  hook_.reset();
  // Messages that were sent to this session and arrived after it had ended. Whoever has its last
  // message destroys it, which may be a rule on a thread that counts nothing.
  const uint32_t late = status_.arriving.load();
  if (late == 0) return;
  home().post([&counts = home().count(), late] {
    counts.dropped[metrics::drop_reason::session_ended].add(late);
  });
}

// -- messages from other actors -----------------------------------------------

constinit thread_local session* session::running_ = nullptr;

session::behavior_type session::make_behavior() {
  static const auto& shared = *new behavior_type(handlers());
  return shared;
}

session::behavior_type session::handlers() {
  return {[](deliver& d) { running_->take(d); },
          [](accepted& a) { running_->take(a); },
          [](const granted& g) { running_->client_.take(g); },
          [](subscribed& s) { running_->on(s); },
          [](attach_connection& a) { running_->on(a); },
          [](const end_session& e) { running_->end(e.why); },
          [](const check_ban& c) {
            // First, because another change may end the connection and keep the will.
            if (c.rights && running_->connection() && running_->state_.has_will() &&
                why_certificate_is_revoked(running_->client_))
              drop_will(*running_);
            // Of a session that moves, the other node looks at them when the client connects.
            if (c.rights && !running_->is_transferring())
              apply_changed_rights(*running_, running_->client_, c.catalog);
            leave_if_banned(*running_, running_->client_);
            if (command_link* l = command_link::of(*running_)) l->on_changed_rights();
          },
          [](begin_trace& b) { running_->on(b); },
          [](disconnect_client& d) {
            if (d.code == reason::not_authorized) drop_will(*running_);  // it may be forbidden now
            if (d.delays_will && running_->connection()) {               // as a rebalance does
              running_->client_.end_holding(false, false);
              running_->ownership().delay_will(*running_);
            }
            running_->disconnect(departure::by_server, d.code, d.why);
          },
          [](const describe_client&) { return running_->facts(); },
          [](const return_unsent& r) {
            if (r.is_of_queue) return answer_queue(*running_, r);
            if (running_->connection()) return;
            r.is_overdue ? return_overdue(*running_, r) : return_unsent_shared(*running_, r);
          },
          [](const session_task& t) { t.run(*running_); }};
}

caf::invoke_message_result session::consume(caf::mailbox_element& m) {
  DUNLIN_TSAN_ACQUIRE(this);
  current_element_ = &m;
  if (auto* d = carried<deliver>(m)) {
    take(*d);
  } else if (auto* a = carried<accepted>(m)) {
    take(*a);
  } else {
    running_ = this;
    return pinned::consume(m);
  }
  DUNLIN_TSAN_RELEASE(this);
  return caf::invoke_message_result::consumed;
}

void session::take(deliver& d) {
  if (hook_ && hook_->intercept(d)) return;
  deliveries_.receive(d, phase_ == phase::forgotten);
  if (hook_) hook_->delivered();
}

void session::take(accepted& a) {
  if (hook_ && hook_->intercept(a)) return;
  deliveries_.note_response(a.was_paced);
  if (!a.stored_ids.empty()) storage().identifiers_stored(*this, a.stored_ids);
  state_.from_client.answered(a.read, a.refusals);
  // This settles the identifiers of QoS 2 messages, before the hook gives the session away.
  if (!connection()) state_.from_client.drain_unsent();
  if (hook_) hook_->accepted_by_receivers();
  if (!connection()) return;
  client_.send_acks();
  if (hook_) hook_->acks_sent();
  if (a.read_ns) home().count().accept_times.add(net::monotonic_ns() - a.read_ns);
}

void session::on(subscribed& s) {
  switch (s.to.who) {
    case reply_to::part::client:
      return client_.shard_answered(s.to.request);
    case reply_to::part::hook:
      if (hook_) hook_->replied(s.to.request);
      return;
    case reply_to::part::past_subscriptions:
      past_.shard_answered();
      if (past_.are_awaited()) return;
      if (phase_ == phase::forgotten) return quit();
      forget_groups_without_messages(*this);
      return announce_absence(*this);  // with the messages that have come late
    case reply_to::part::nobody:
      return;
  }
}

void session::enter(phase p) {
  if (phase_ == phase::offline) {
    node_.offline_sessions.fetch_sub(1);
    ownership().offline().remove(*this);
  }
  if (p == phase::offline) {
    node_.offline_sessions.fetch_add(1);
    ownership().offline().add(*this);
  }
  if (p == phase::forgotten) user_index::remove(*this);
  phase_ = p;
}

void session::wait_for_client() {
  enter(phase::offline);
  const bool due = state_.has_will() && state_.will_due_ms() <= home().now_ms();
  if (due) ownership().will_is_due(*this, will_cause::lost);
  wake_at(due ? state_.expires_at_ms() : state_.next_event_ms());
}

// -- a connection comes -------------------------------------------------------

void session::on(attach_connection& a) {
  if (a.epoch < connects_.epoch())  // a later CONNECT has overtaken it
    return drop_connect(std::move(a.connection));
  if (is_transferring())
    return drop_connect(std::move(a.connection));  // the client is elsewhere by now
  if (a.epoch > connects_.epoch()) {
    disconnect(departure::taken_over, reason::session_taken_over, "the client connected again");
    connects_.add(a.epoch, a.request->clean_start);
    timer_.cancel();
  }
  if (&a.connection->reactor() == &home())
    begin(a);
  else
    fetch(caf::actor_cast<session_actor>(this), home(), a);
}

void session::begin(attach_connection& a) {
  const connect_request& r = *a.request;
  if (phase_ == phase::forgotten) return a.connection->close();  // it has ended or moved meanwhile

  const bool former_ends =
      r.clean_start || ends_with_its_user(*this, r) || phase_ == phase::closing;
  // A new session that stands in for one on an unreachable node keeps what it has received.
  const bool discards = a.existed ? former_ends : !a.has_another;
  if (discards && a.existed && state_.expiry_s() > 0) {
    note_session_end(*this, phase_ == phase::closing ? "expired" : "clean_start");
    state_.set_expiry(0);  // so that a second pass does not report it again
  }
  if (discards && status_.is_stored()) {
    // CONNACK waits until a crash cannot bring the former session back. Then `a` arrives again.
    discard_state();
    return storage().when_stored(*this, std::move(a));
  }

  const bool present = prepare_state(a, former_ends, discards);
  if (a.connection->closed()) {  // the CONNECT still counts, with its will and expiry
    state_.disconnected(home().now_ms());
    return ownership().disconnected(*this, false);
  }

  adopt_connection(a);
  report_connect(r, present);
  if (!send_connack(*this, r, client_.promised(), present)) {
    drop_will(*this);  // of a connection that was refused
    return disconnect(departure::lost, reason::packet_too_large,
                      "CONNACK is over the client's maximum packet size");
  }
  start_traffic(r, present, discards);
}

bool session::prepare_state(const attach_connection& a, bool former_ends, bool discards) {
  const connect_request& r = *a.request;
  if (!discards) apply_rights(*this, r);  // first, because it can put the client out of step
  if (!discards && r.possible_handover == handover::without_p2p && belongs_to_another(*this, r))
    drop_p2p_messages(*this);
  const bool present = a.existed && !discards && !connects_.out_of_step();
  const bool will_is_due =
      state_.has_will() && (former_ends || state_.will_due_ms() <= home().now_ms());
  enter(phase::active);
  ownership().connecting(*this, a);
  if (discards)
    discard_state();
  else if (!present)  // the client forgets its packet identifiers; subscriptions and queue stay
    state_.forget_exchanges();
  if (!present) expiry_sweep::watch_queue(*this);
  if (!present && status_.is_stored()) storage().exchanges_forgotten(*this);
  connects_.answered(present);

  // The will of the former connection is published when its session ends [MQTT-3.1.3-9]. The
  // subscriptions have gone by now, so the session that begins does not get it.
  if (will_is_due) ownership().will_is_due(*this, will_cause::certain);
  const bool had_will = state_.has_will();
  user_index::remove(*this);
  state_.connected(r.session_expiry_s, r.user_name,
                   r.last_will ? std::make_unique<core::will>(*r.last_will) : nullptr);
  user_index::add(*this);
  if (had_will || state_.has_will()) ownership().will_changed(*this);
  return present;
}

void session::adopt_connection(attach_connection& a) {
  DUNLIN_INVARIANT(!connection_);
  connection_ = std::move(a.connection);
  client_.connect(*a.request);
  status_.online.store(true);
  storage().head_changed(*this);
  catch_up_with_changes(*this, *a.request);
}

void session::report_connect(const connect_request& r, bool present) {
  if (node_.traces.any()) [[unlikely]]
    if (auto t = trace_ ? nullptr : node_.traces.find(client_id(), home().now_ms()))
      trace_ = std::make_unique<tracer>(*this, std::move(t));  // it began before its client came
  if (trace_) trace_->connected(r, present);
  report_presence(*this, rules::client_event_kind::connect);
  log_connected(r, present, *connection());
  note_connected(node_.events, *connection(), r, present);
}

void session::start_traffic(const connect_request& r, bool present, bool discarded) {
  if (deliveries_.take_lost_retained()) ask_retained_again(*this);
  // Neither a resumed queue nor {parent}/p2p/... has been checked against these permissions.
  if (login* l = client_.login(); l && (!discarded || (r.role && r.role->is_confined())))
    l->check_deliveries();
  if (!discarded) begin_withholding(*this, client_);
  deliveries_.connect(r);
  announce_member(*this);
  auto_subscribe(*this);
  if (node_.commands) command_link::connect(*this, present);
  if (trace_) trace_->sent();
  client_.start_reading();
  // A shutdown that began during the CONNECT has missed this connection.
  if (node_.draining.load()) end(end_reason::shutdown);
}

// -- a connection goes --------------------------------------------------------

void session::disconnect(departure how, reason code, std::string_view why) {
  if (!connection()) return;
  const bool lost =
      how == departure::lost || how == departure::doubted || code == reason::keep_alive_timeout;
  if (how == departure::doubted) how = departure::by_server;
  const bool is_sent_away = node_.draining.load() || code == reason::use_another_server;
  client_.end_holding(!is_sent_away, how == departure::taken_over);
  if (trace_) trace_->sent();
  connection()->discard_held_output();
  auto& counters = home().count();
  if (how == departure::by_server || how == departure::taken_over) {
    send_disconnect(*this, code, why, client_.wants_reasons());
    counters.disconnects[code].add();
  } else {
    (how == departure::lost ? counters.connections_lost : counters.disconnected_by_client).add();
  }
  const std::string_view by = how == departure::by_client ? "client"
                              : how == departure::lost    ? "network"
                                                          : "server";
  const bool expected = how != departure::by_server || node_.draining.load();
  log_disconnected(client_id(), *connection(), by, code, why, expected);
  note_disconnected(node_.events, client_id(), *connection(), by, code, why);
  if (trace_)
    trace_->disconnected(how == departure::taken_over ? "taken_over" : "disconnected", code, by,
                         why);
  if (how == departure::by_client) report_presence(*this, rules::client_event_kind::disconnect);
  report_presence(*this, rules::client_event_kind::tcpclean);
  const auto withheld = client_.login() ? client_.login()->take_withheld() : nullptr;
  if (withheld) withheld->take_queued();
  client_.disconnect(how, code);
  connection_ = nullptr;
  state_.disconnected(home().now_ms());
  status_.online.store(false);
  timer_.cancel();
  deliveries_.disconnect();
  if (withheld) withheld->return_to_queue();
  state_.from_client.disconnect();
  // With any other code the client wants its will published [MQTT-3.1.2-10, 3.14.4-3].
  if (how == departure::by_client && code == reason::success) drop_will(*this);
  const bool due = state_.has_will() && (state_.expiry_s() == 0 || state_.last_will().delay_s == 0);
  if (!lost && due) ownership().will_is_due(*this, will_cause::certain);
  // A client that has only changed its connection, or has to, does not count as offline.
  ownership().disconnected(*this, how == departure::taken_over || node_.draining.load());
  // What is in flight stays for the client to come back [MQTT-4.8.2-4], at QoS 1 only for a time.
  // The shards ask for the rest if another member is connected.
  if (state_.shares() && phase_ != phase::closing) announce_member(*this);
  announce_absence(*this);
}

void session::keep_or_end(bool beyond_limit) {
  const bool fits =
      beyond_limit || node_.offline_sessions.load() < node_.limits().offline_sessions_max();
  if (state_.expiry_s() > 0 && (fits || has_messages(*this))) {
    wait_for_client();
    if (!fits) ownership().offline().make_room_for(caf::actor_cast<session_actor>(this));
    return storage().head_changed(*this);
  }
  if (state_.has_will()) ownership().will_is_due(*this, will_cause::lost_with_session);
  expire();
}

void session::expire() {
  timer_.cancel();
  enter(phase::closing);
  send(node_.registry_for(client_id()),
       forget_session{std::string(client_id()), connects_.epoch()});
}

void session::on_timer() {
  look_at_time();
  end_call();
}

void session::look_at_time() {
  if (hook_ && hook_->on_timer()) return;
  if (connection()) {
    deliveries_.look_at_silent_client();
    return client_.check_keep_alive();
  }
  if (home().now_ms() < state_.expires_at_ms()) return wait_for_client();
  expire();
}

void session::end(end_reason why) {
  const bool is_kept = why == end_reason::stays_on_disk && status_.is_stored();
  deliveries_.end_offline_pacing();
  if (why == end_reason::stays_on_disk) {
    core::tally t;
    storage().unload(*this, t);
    deliveries_.count(t);
    status_.queue = 0;  // nothing of it is removed there
  }
  if (why == end_reason::shutdown) {
    // The node goes, not the client. The will stays where it is stored, and is published
    // unless the client comes back.
    state_.forget_will();
    disconnect(departure::by_server, node_.in_force().leave_code(reason::server_shutting_down),
               "the server is shutting down");
    return;
  }
  if (why == end_reason::elsewhere)
    disconnect(departure::taken_over, reason::session_taken_over,
               "the client has connected to another node");
  const bool due =
      why == end_reason::elsewhere || why == end_reason::deleted || phase_ == phase::closing;
  if (due && state_.has_will()) ownership().will_is_due(*this, will_cause::certain);
  // Its client may have come back at the same moment.
  disconnect(departure::by_server, reason::unspecified_error, "its session has just ended");
  enter(phase::forgotten);
  report_end(*this, why);
  timer_.cancel();
  if (hook_) hook_->session_ends();
  hook_.reset();
  discard_state(is_kept);
  // Messages of shared subscriptions that are still on their way to it go to other members first.
  if (!past_.are_awaited()) quit();
}

void session::moved_away() {
  enter(phase::forgotten);
  timer_.cancel();
  hook_.reset();
  deliveries_.end();
  if (!past_.are_awaited()) quit();
}

uint32_t session::begin_with(core::session_copy& c, reply_to reply) {
  const auto unfinished = static_cast<uint64_t>(std::count_if(
      c.messages.begin(), c.messages.end(),
      [](const core::copied& m) { return m.at == core::outgoing::stage::published; }));
  home().count().published.add(unfinished);
  home().count().queued.add(unfinished);
  connects_.set_epoch(c.epoch);
  if (c.out_of_step) connects_.set_out_of_step();
  const bool subscribes = !c.subscriptions.empty();
  if (subscribes) connects_.note_subscribing();
  const bool is_new_here = storage().import(*this, c);
  user_index::remove(*this);
  home().count().subscriptions.add(core::restore(state_, c, home().now_ms()));
  user_index::add(*this);
  expiry_sweep::watch_queue(*this);
  if (is_new_here) storage().head_changed(*this);
  return subscribes ? subscribe_again(*this, reply) : 0;
}

void session::discard_state(bool is_kept) {
  deliveries_.end_offline_pacing();
  const bool has_end_event = status_.is_stored() || state_.expiry_s() > 0;
  const auto shared = state_.shared_subscriptions();
  past_.add(shared, leave_shards(*this, {reply_to::part::past_subscriptions}, answers::of_shared));
  // After that, so that the shards do not choose this session again.
  return_all_shared(*this, shared);
  core::tally t;
  storage().erase(*this, t);
  state_.clear(t);
  if (is_kept)
    t.steps.reset();
  else if (node_.observer && !has_end_event)
    node_.observer->count_drops(client_id(), "session_ended", t.session_ended);
  deliveries_.count(t);
  forget_groups_without_messages(*this);
  deliveries_.end();
}

// -- for operators ------------------------------------------------------------

void session::on(begin_trace& b) {
  if (b.to->over(home().now_ms())) return;
  trace_ = std::make_unique<tracer>(*this, b.to);
  const core::outgoing& o = state_.to_client;
  trace_->note(connection() ? "traced" : "traced_offline", "",
               std::to_string(state_.subscriptions().size()) + " subscriptions, " +
                   std::to_string(o.queued_messages()) + " messages wait, " +
                   std::to_string(o.in_flight()) + " in flight");
}

operate::session_facts session::facts() const {
  operate::session_facts f;
  f.found = true;
  f.client_id = client_id();
  // No store keeps the version, so it is unknown until the client has connected to this process.
  if (connection() || client_.listener())
    f.version = mqtt::to_string(state_.to_client.client().ver);
  f.session_expiry_s = state_.expiry_s();
  f.subscriptions = state_.subscriptions().size();
  f.user = state_.user_name();
  deliveries_.describe(f);
  client_.describe(f);
  return f;
}

}  // namespace dunlin
