#include "broker/session/client.hpp"

#include <algorithm>
#include <utility>

#include "base/utf8.hpp"
#include "broker/mqtt/encode.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/routing/router.hpp"
#include "broker/session/acknowledgements.hpp"
#include "broker/session/command_link.hpp"
#include "broker/session/connect/delayed_author.hpp"
#include "broker/session/connect/newly_denied.hpp"
#include "broker/session/observe/events.hpp"
#include "broker/session/publisher/admission_wait.hpp"
#include "broker/session/replies.hpp"
#include "broker/session/topic_rules.hpp"

namespace dunlin {

using mqtt::packet_type;
using mqtt::reason;

namespace {

// The packet identifier of a PUBACK in its shortest form, without a reason code; 0 for any other
// packet.
uint16_t plain_puback(const mqtt::frame& f) {
  return f.size == 4 && f.body.size() == 2
             ? static_cast<uint16_t>(static_cast<uint8_t>(f.body[0]) << 8 |
                                     static_cast<uint8_t>(f.body[1]))
             : uint16_t{0};
}

mqtt::version version_of(session_base& s) { return s.state().to_client.client().ver; }
bool is_v5(session_base& s) { return version_of(s) == mqtt::version::v5; }

// A will may come between a message and its retransmission, and must not be the last on its topic.
uint64_t fingerprint_of(const mqtt::publish& p, const core::session_state& s) {
  if (s.has_will() && s.last_will().msg->topic() == p.topic) return 0;
  return core::fingerprint_of(p.packet_id, p.topic, p.payload);
}

// A refusal frees the identifier in MQTT 5, and ends a clean session.
uint64_t qos2_fingerprint_of(const mqtt::publish& p, session_base& s) {
  if (is_v5(s) || s.state().expiry_s() == 0 || (s.hook() && s.hook()->keeps_receipts())) return 0;
  return core::fingerprint_of(p.packet_id, p.topic, p.payload);
}

reason refused_by_policy(const mqtt::publish& p, const session_base& s) {
  const node_context& n = s.node();
  const proto::Limits& limits = n.limits();
  if (p.topic.front() == '$' && mqtt::is_reserved_for_server(p.topic, s.client_id()))
    return reason::not_authorized;
  if (limits.payload_bytes_max() && p.payload.size() > limits.payload_bytes_max())
    return reason::quota_exceeded;
  if (p.props.payload_is_utf8 && n.in_force().mqtt.validate_payload_format() &&
      !utf8_valid(p.payload))
    return reason::payload_format_invalid;
  return reason::success;
}

}  // namespace

client::client(client_host& s) : session_(s) {}
client::~client() = default;

// -- the connection begins and ends -------------------------------------------

void client::connect(const connect_request& r) {
  promised_ = session_.node().shared_limits();
  listener_ = r.listener->guard;
  problem_information_ = r.problem_information;
  is_bridge_ = r.bridge;
  has_subscription_ids_ = r.listener->has_subscription_ids;
  keep_alive_s_ = r.keep_alive_s;
  user_is_checked_ = r.user_is_checked;
  login_ = dunlin::login::of(session_, *this, r);
}

core::topic_user client::checked_user() const {
  core::topic_user who = session_.user();
  if (!user_is_checked_) who.user_name = {};
  return who;
}

void client::set_role(access::role_ptr r) {
  if (!login_ && r) login_ = std::make_unique<dunlin::login>(session_, *this);
  if (login_) login_->set_role(std::move(r));
}

void client::disconnect(departure how, reason code) {
  rate_.reset();
  if (extras_) extras_->output.reset();
  if (how == departure::by_server || how == departure::taken_over)
    session_.connection()->close(net::connection::ending::lingering);
  else if (how != departure::by_client || code != reason::success || !session_.hook() ||
           !session_.hook()->defers_close())
    session_.connection()->close();
  promised_ = nullptr;
  waits_for_answers_ = has_commands_ = false;
  extras_.reset();
  session_.state().to_client.set_gate(nullptr);
  login_.reset();
  subscriptions_.clear();
}

void client::start_reading() {
  session_.connection()->changed();
  last_packet_ms_ = session_.home().now_ms();
  check_keep_alive();
  if (!session_.connection()) return;
  session_.connection()->set_consumer(this);
  session_.connection()->start_reading();
}

void client::on_blocked() { watch_output().on_blocked(); }

void client::on_closed() {
  if (held_ && order() && held_->messages().has_qos0()) [[unlikely]] {
    read_acks acks = begin_read();
    held_->routes_before_end();
    end_read(acks, 0, 0);
    if (!session_.connection()) return;
  }
  if (core::packet_order* o = order(); o && o->holds())
    return o->end_after_held(core::packet_order::ending::closed);
  session_.disconnect(departure::lost, reason::success, "connection closed by the peer");
  session_.end_call();
}

void client::on_drained() {
  session_.deliveries().pump();
  session_.deliveries().update_flow();
  if (output()) output()->release_reading();
  session_.end_call();
}

bool client::fail(reason code, std::string_view why) {
  session_.disconnect(departure::by_server, code, why);
  return false;
}

void client::resume_reading() {
  if (waits_for_answers_ && may_read_on()) {
    waits_for_answers_ = false;
    if (session_.trace()) session_.trace()->note("read_again", "");
  }
  if (!session_.connection() || is_held()) return;
  if (held_) held_->messages().note_reading();
  last_packet_ms_ = session_.home().now_ms();  // it was silent because the node did not read it
  session_.connection()->start_reading();
}

bool client::may_read_on() const {
  const bool holds_too_much = held_ && !held_->messages().empty() && held_->messages().is_full();
  return !subscriptions_.is_full() && !holds_too_much && read_ahead_.allows_read(session_);
}

void client::wait_for_answers() {
  waits_for_answers_ = true;
  session_.connection()->pause_reading();
  if (session_.trace())
    session_.trace()->note("held", "", "paused until its batches are acknowledged");
  check_keep_alive();
}

void client::shard_answered(uint32_t token) {
  if (subscriptions_.shard_answered(*this, token)) {
    resume_held();
    if (has_commands_) command_link::of(session_)->proceed();
  }
  if (waits_for_answers_) resume_reading();
}

// One and a half keep-alive times after its last packet [MQTT-3.1.2-22].
void client::check_keep_alive() {
  const uint64_t now = session_.home().now_ms();
  if (login_ && (login_->has_expired() || !login_->tokens_hold())) {
    end_holding(false, false);
    session_.ownership().delay_will(session_);  // the client may return with a new credential
    const bool is_token = session_.connection()->tls().certificate_end_ms() == 0;
    fail(reason::not_authorized,
         is_token ? "its token has expired" : "its certificate or token has expired");
    return;
  }
  if (login_ && login_->has_withheld_too_long()) [[unlikely]]
    return review_suspensions_soon(session_);
  uint64_t due_ms = login_ ? login_->due_ms() : dunlin::login::never;
  if (waits_for_answers_) {  // nothing reports that may_read_on() has changed
    constexpr uint64_t check_interval_ms = 500;
    due_ms = std::min(due_ms, now + check_interval_ms);
    if (now >= last_packet_ms_ + check_interval_ms) read_ahead_.note_long_wait();
    resume_reading();
  }
  if (keep_alive_s_ == 0) {
    if (due_ms != dunlin::login::never) session_.wake_at(due_ms);
    return;
  }
  const auto over_ms = [this]() -> uint64_t { return last_packet_ms_ + keep_alive_s_ * 1500ull; };
  const bool measures_wait = waits_for_answers_ && !read_ahead_.wait_is_long();
  if (is_held() && !measures_wait) last_packet_ms_ = now;  // the node does not read it
  if (now >= over_ms()) {
    // After a pause of the process, or when there is much to do, packets may wait in the socket.
    const bool more = session_.connection()->read_waiting();
    if (!session_.connection()) return;
    if (more) return session_.wake_at(now);
  }
  if (now < over_ms()) return session_.wake_at(std::min(over_ms(), due_ms));
  fail(reason::keep_alive_timeout, "no packet within 1.5 times the keep-alive interval");
}

// After a silence of ten intervals, a wait of one costs a client at most a tenth of its throughput.
// A client with a message in flight may be responding to it.
bool client::is_idle() const {
  constexpr uint64_t idle_intervals = 10;
  const uint64_t idle_ms = idle_intervals * session_.node().batch_interval_ms;
  return idle_ms > 0 && session_.home().now_ms() >= last_packet_ms_ + idle_ms &&
         session_.state().to_client.in_flight() == 0;
}

void client::tell(std::string_view topic, std::string_view payload) {
  if (send_notice(session_, topic, payload)) session_.connection()->changed();
}

// -- one read -----------------------------------------------------------------

client::read_acks client::begin_read() {
  may_hold_ = held_ || session_.node().admission.has_gates();
  return {.first_read = session_.state().from_client.next_read()};
}

size_t client::consume(std::string_view bytes) {
  const uint64_t began_ns = session_.home().sample_clock();
  const bool was_idle = is_idle();
  if (session_.node().guard.watching() && !rate_ && read_rate::is_needed(*this))
    rate_ = std::make_unique<read_rate>(*this);
  const bool observed = session_.trace() || rate_;
  size_t used = 0;
  core::packet_order* const o = order();
  read_acks acks = begin_read();
  while (used < bytes.size()) {
    const auto result = mqtt::next_frame(bytes.substr(used), promised().packet_bytes_max());
    if (const auto* f = std::get_if<mqtt::frame>(&result)) {
      used += f->size;
      if (observed && session_.trace()) [[unlikely]]
        session_.trace()->packet_in(*f);
      if (o && o->must_wait(f->type)) [[unlikely]]
        o->hold(bytes.substr(used - f->size, f->size));
      else if (!handle(*f, acks))
        break;
      if (observed && rate_ && rate_->add(*f)) break;
    } else if (const auto* m = std::get_if<mqtt::malformed>(&result)) {
      on_malformed(*m, bytes.substr(used));
      if (session_.connection()) used = bytes.size();
      break;
    } else {
      session_.connection()->await_packet(std::get_if<mqtt::need_more>(&result)->size);
      break;
    }
  }
  if (used > 0 || bytes.size() >= progress_bytes) on_progress();  // a trickle does not count
  session_.node().guard.kept.note_input(used);
  end_read(acks, used, began_ns, was_idle);
  if (o && o->stops_reading()) [[unlikely]] {
    resume_held();
    if (session_.connection() && o->stops_reading()) session_.connection()->pause_reading();
  }
  session_.end_call();
  return used;
}

// All packets of a read have been taken: what they brought leaves together.
void client::end_read(read_acks& acks, size_t bytes, uint64_t began_ns, bool was_idle) {
  if (acks.any) session_.deliveries().acknowledged(acks.tally);
  if (has_commands_) command_link::of(session_)->proceed();
  send_batches(began_ns, was_idle);
  const uint32_t batches = std::exchange(batches_sent_, 0);
  auto& incoming = session_.state().from_client;
  read_ahead_.end_if_answered(session_);
  if (may_hold_) [[unlikely]]
    end_read_with_held(batches);
  else
    incoming.end_read(batches);
  if (incoming.next_read() != acks.first_read)
    read_ahead_.count(bytes);  // acknowledgements take no memory
  if (!session_.connection()) return incoming.disconnect();
  if (batches == 0) send_acks();
  if (session_.connection() && !may_read_on()) wait_for_answers();
  if (session_.connection() && rate_) rate_->end_read();
  check_identifiers();
  if (!session_.connection() || session_.connection()->unsent() == 0) return;
  session_.connection()->changed();
  if (output_watch::is_too_much(session_.connection()->unsent(),
                                session_.node().limits().output_high_bytes())) [[unlikely]]
    watch_output().hold_reading();
}

// Inline, like on_publish(): it runs once for each packet.
[[gnu::always_inline]] inline bool client::handle(const mqtt::frame& f, read_acks& acks) {
  session_.home().count().packets_received[f.type].add();
  switch (f.type) {
    case packet_type::publish:
      return on_publish(f);
    case packet_type::puback:
      if (const uint16_t id = plain_puback(f)) {
        acks.any = true;
        if (!session_.state().to_client.puback(id, acks.tally) && has_commands_)
          command_link::of(session_)->on_puback(id, reason::success);
        return true;
      }
      return on_ack(f, acks);
    case packet_type::pubrec:
    case packet_type::pubrel:
    case packet_type::pubcomp:
      return on_ack(f, acks);
    case packet_type::subscribe:
      return subscriptions_.on_subscribe(*this, f);
    case packet_type::unsubscribe:
      return subscriptions_.on_unsubscribe(*this, f);
    case packet_type::pingreq:
      mqtt::encode(mqtt::pingresp{}, version_of(session_), session_.connection()->out());
      session_.home().count().packets_sent[packet_type::pingresp].add();
      return true;
    case packet_type::disconnect:
      return on_disconnect(f);
    case packet_type::connect:
      return fail(reason::protocol_error, "a second CONNECT");  // [MQTT-3.1.0-2]
    case packet_type::auth:
      return on_auth(f);
    default:
      return fail(reason::protocol_error, "a packet that only a server sends");
  }
}

void client::handle_held(const mqtt::frame& f, read_acks& acks) { handle(f, acks); }

// -- PUBLISH ------------------------------------------------------------------

inline bool client::on_publish(const mqtt::frame& f) {
  auto result = mqtt::decode_publish(f, version_of(session_));
  if (const auto* m = std::get_if<mqtt::malformed>(&result)) return fail(m->code, m->why);
  mqtt::publish& p = *std::get_if<mqtt::publish>(&result);
  session_.home().count().received[p.qos].add();
  if (!is_allowed(p)) return false;
  auto& incoming = session_.state().from_client;
  bool sessions_have_it = false;
  uint64_t fingerprint = 0;
  if (p.qos == 2) {
    using was = core::incoming::seen;
    fingerprint = qos2_fingerprint_of(p, session_);
    sessions_have_it = session_.hook() && session_.hook()->repeats_stored(p);
    const auto seen = incoming.check_qos2(p.packet_id, fingerprint);
    if (seen == was::answer) incoming.add_answer(p.packet_id, 2, reason::success);
    if (seen == was::answer || seen == was::wait) return true;
    sessions_have_it |= p.dup && seen == was::refused_by_rules;
  } else if (p.qos == 1) {
    fingerprint = fingerprint_of(p, session_.state());
    if (fingerprint != 0 && incoming.add_if_repeated(p.dup, p.retain, fingerprint)) return true;
  }
  const std::string_view given_topic = p.topic;
  uint32_t delay_s = 0;
  reason r = reason::success;
  if (p.topic.front() == '$' || session_.node().in_force().inspects_publish) [[unlikely]] {
    const settings& now = session_.node().in_force();
    if (has_topic_rules(p.topic, now)) {
      if (login_ && login_->take(p)) return took_command(p);
      r = change_topic(now, session_.user(), p.topic, delay_s);
    }
    if (now.selects || p.props.has_user_properties) observe_publish(session_, p);
  }
  if (!is_error(r)) r = refused_by_policy(p, session_);
  router& to = router::of_this_thread();
  const bool repeats = to.repeats(p.topic);
  if (login_ && !is_error(r) && !login_->may_publish(p, repeats)) r = reason::not_authorized;
  if (is_error(r)) [[unlikely]]
    return refuse(p, r);
  auto msg = mqtt::message::make(p, session_.home().now_ms());
  if (has_commands_) [[unlikely]]
    command_link::of(session_)->on_publish(given_topic, msg);
  if (p.qos && !session_.state().subscriptions().empty())
    session_.deliveries().note_published(p.topic);
  if (may_hold_ || sessions_have_it) [[unlikely]]
    if (diverts(msg, {p, fingerprint, delay_s, sessions_have_it})) return true;
  if (core::packet_order* o = order();
      o && delay_s == 0 && (p.qos > 0 || o->has_uncommitted()) && waits_for_commit(*o, msg))
    return true;
  const uint32_t slot =
      p.qos ? incoming.add(p.packet_id, p.qos, fingerprint) : uint32_t{core::incoming::no_slot};
  if (delay_s || p.props.has_other_characters.is_set ||
      (p.qos == 2 && session_.status().is_stored())) [[unlikely]]
    route_special({std::move(msg),
                   slot,
                   {},
                   delay_s,
                   p.qos == 2 && session_.status().is_stored() ? p.packet_id : uint16_t{0}});
  else
    to.add(session_.node(), std::move(msg), slot, repeats);
  return true;
}

// The client has sent a message to the node itself.
bool client::took_command(const mqtt::publish& p) {
  if (!login_->tokens_hold()) return fail(reason::not_authorized, "its token is not valid");
  if (p.qos) session_.state().from_client.add_answer(p.packet_id, p.qos, reason::success);
  session_.send(&session_, check_ban{.rights = true});  // a new token may allow less
  check_keep_alive();
  return session_.connection() != nullptr;
}

void client::route_special(publish_item item) {
  if (item.delay_s > 0) item.attachment = author_of_delayed(*this, *item.msg);
  router::of_this_thread().add(session_.node(), std::move(item));
}

// False: the packet is a fault of the client, and its connection has ended.
[[gnu::always_inline]] inline bool client::is_allowed(mqtt::publish& p) {
  if (is_v5(session_)) {
    if (!p.props.subscription_identifiers.empty())
      return fail(reason::protocol_error, "a client's PUBLISH with a subscription identifier");
    if (p.props.topic_alias) {
      if (const auto bad =
              use_extras().aliases.resolve(p, static_cast<uint16_t>(promised().topic_alias_max()),
                                           session_.node().limits().topic_alias_bytes_max()))
        return fail(bad->code, bad->why);
    }
  }
  if (p.qos > promised().qos_max()) return fail(reason::qos_not_supported, "QoS above the maximum");
  if (p.retain) [[unlikely]] {
    if (!promised().retain_available())
      return fail(reason::retain_not_supported, "retained messages are disabled");
    session_.ownership().retained_publish(session_, p, session_.home().now_ms() - last_packet_ms_);
  }
  if (!within_limits(p.topic, session_.node().limits()))
    return fail(reason::topic_name_invalid,
                "topic name over limits.topic_bytes_max or topic_levels_max");
  if (is_v5(session_) && p.qos > 0 &&
      session_.state().from_client.unacknowledged() >= promised().receive_max())
    return fail(reason::receive_maximum_exceeded,
                "more unacknowledged PUBLISH than limits.receive_max");
  return true;
}

bool client::refuse(const mqtt::publish& p, reason r) {
  session_.home().count().published.add();
  session_.home().count().refused.add();
  observe_refusal(session_, p, r);
  if (session_.trace()) session_.trace()->note("refused", mqtt::to_string(r), std::string(p.topic));
  if (r == reason::not_authorized && login_) {
    if (const auto role = login_->role()) report_if_newly_denied(*this, *role, p);
    if (login_->ends_connection() || (!is_v5(session_) && login_->disconnects_v3()))
      return fail(r, "it may not publish to this topic");
    // MQTT 3 cannot refuse a message, and the role's author probably meant to allow this one.
    if (login_->lacks_p2p_rule() && !is_v5(session_))
      return fail(r, "no ACL rule allows its point-to-point message");
    if (p.qos && is_v5(session_)) login_->name_topic_of(p);
  }
  // An exchange that has begun must end with PUBREL, or its receipt would swallow the next message.
  const bool has_begun = p.qos == 2 && session_.hook() && session_.hook()->has_receipt(p.packet_id);
  const uint32_t payload_max = session_.node().limits().payload_bytes_max();
  if (r == reason::quota_exceeded && payload_max && p.payload.size() > payload_max)
    r = reason::packet_too_large;  // see incoming::write_code()
  if (p.qos)
    session_.state().from_client.add_answer(p.packet_id, p.qos,
                                            is_v5(session_) && !has_begun ? r : reason::success);
  return true;
}

void client::send_batches(uint64_t read_ns, bool was_idle) {
  router& r = router::of_this_thread();
  core::publisher from = session_.publisher();
  from.was_idle = was_idle;
  from.is_admitted = true;
  from.queue = session_.status().queue.load(std::memory_order_relaxed);
  if (user_is_checked_ && session_.node().rules_want_user_names.load(std::memory_order_relaxed))
    from.user_name = session_.state().shared_user_name();
  batches_sent_ += r.send_all(session_, session_.node(), session_.state().from_client.next_read(),
                              from, read_ns);
}

void client::send_acks() {
  auto& incoming = session_.state().from_client;
  uint64_t pubacks = 0, pubrecs = 0;
  const uint32_t most =
      problem_information_ ? session_.state().to_client.client().packet_bytes_max : 0;
  const reason r = incoming.drain(version_of(session_), session_.connection()->out(), &pubacks,
                                  &pubrecs, most, login_ ? login_->refusals() : nullptr);
  auto& sent = session_.home().count().packets_sent;
  if (pubacks) sent[packet_type::puback].add(pubacks);
  if (pubrecs) sent[packet_type::pubrec].add(pubrecs);
  // 3.x has no way to tell a refusal: no acknowledgement, and the client sends the message again.
  if (is_error(r)) {
    fail(r, "a message could not be accepted");
    return;
  }
  if (session_.connection()->unsent() > 0) session_.connection()->changed();
  if (waits_for_answers_) resume_reading();
}

bool client::on_ack(const mqtt::frame& f, read_acks& acks) {
  auto result = mqtt::decode_ack(f, version_of(session_));
  if (const auto* m = std::get_if<mqtt::malformed>(&result)) return fail(m->code, m->why);
  acks.any = true;
  take_acknowledgement(session_, *std::get_if<mqtt::ack>(&result), has_commands_, acks.tally);
  return true;
}

// -- AUTH and DISCONNECT ------------------------------------------------------

bool client::on_auth(const mqtt::frame& f) {
  auto result = mqtt::decode_auth(f, version_of(session_));
  if (const auto* m = std::get_if<mqtt::malformed>(&result)) return fail(m->code, m->why);
  const mqtt::auth& a = *std::get_if<mqtt::auth>(&result);
  reauthentication* authentication = login_ ? login_->authentication() : nullptr;
  if (!authentication)  // [MQTT-4.12.0-6]
    return fail(reason::protocol_error, "AUTH, and CONNECT had no authentication method");
  authentication->next(a, session_.node().in_force().users);
  return session_.connection() != nullptr;
}

void client::answer_auth(const reauthentication::step& s) {
  if (!s.fault.empty())
    fail(s.code, s.fault);
  else if (send_auth(session_, s.code, s.data))
    session_.connection()->changed();
  else
    fail(reason::packet_too_large, "AUTH is over the client's maximum packet size");
  session_.end_call();
}

bool client::on_disconnect(const mqtt::frame& f) {
  auto result = mqtt::decode_disconnect(f, version_of(session_));
  if (const auto* m = std::get_if<mqtt::malformed>(&result)) return fail(m->code, m->why);
  if (held_ && held_->routes_before_end()) [[unlikely]] {
    order()->hold(std::string(f.body.data() + f.body.size() - f.size, f.size));
    return true;
  }
  const mqtt::disconnect& d = *std::get_if<mqtt::disconnect>(&result);
  if (const auto expiry = d.props.session_expiry_interval) {
    core::session_state& state = session_.state();
    if (state.expiry_s() == 0 && *expiry != 0)  // [MQTT-3.14.2.2.2]
      return fail(reason::protocol_error, "session expiry raised from 0 in DISCONNECT");
    state.set_expiry(std::min(*expiry, session_.node().limits().session_expiry_max_s()));
    // The copies of a will have the former expiry in their delay.
    if (state.has_will() && d.code != reason::success) session_.ownership().will_changed(session_);
  }
  session_.disconnect(departure::by_client, d.code, "");
  return false;
}

// -- for operators ------------------------------------------------------------

void client::describe(operate::session_facts& f) const {
  if (!session_.connection()) return;
  f.connected = true;
  f.connected_at_ms = session_.connection()->opened_ms;
  f.keep_alive_s = keep_alive_s_;
  f.address = session_.connection()->peer();
  if (listener_) f.listener = listener_->name();
  if (has_commands_ && command_link::of(session_)->is_in_flight()) ++f.in_flight;
  f.held = waits_for_answers_ || held_;
  if (const withheld_messages* w = login_ ? login_->withheld() : nullptr) {
    f.queued_messages += w->set_aside().messages;
    f.queued_bytes += w->set_aside().bytes;
  }
}

}  // namespace dunlin
