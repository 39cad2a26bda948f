#include "broker/session/command_link.hpp"

#include <algorithm>

#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/commands/service.hpp"
#include "broker/mqtt/added_properties.hpp"
#include "broker/mqtt/control_characters.hpp"
#include "broker/mqtt/properties.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/operate/history/observer.hpp"
#include "broker/session/connect/foreign_session.hpp"
#include "broker/session/topic_rules.hpp"

namespace dunlin {
namespace {

constexpr uint64_t lease_check_ms = 100, puback_check_ms = 1000;

bool command_fits(const mqtt::message& m, const core::client_limits& limits,
                  std::string_view subscription_ids = {}) {
  const mqtt::send_form form{.qos = 1, .packet_id = 1, .subscription_ids = subscription_ids};
  return mqtt::encoded_size(m, limits.ver, form) <= limits.packet_bytes_max;
}

// A predicate for the session's filters. These are rewritten, and a command's topic is not.
auto matches_command_topic(const session& s, std::string_view topic) {
  std::string buffer;
  std::string_view changed = topic;
  change_filter(s.node().in_force(), s.user(), changed, buffer);
  return [topic, rewritten = std::string(changed)](std::string_view filter) {
    if (const auto shared = mqtt::parse_shared(filter)) filter = shared->filter;
    return mqtt::matches(filter, topic) || mqtt::matches(filter, rewritten);
  };
}

// None if they would make the command too large.
std::string command_subscription_ids(session& s, const mqtt::message& m) {
  const core::client_limits& limits = s.state().to_client.client();
  if (limits.ver != mqtt::version::v5) return {};
  const auto matches = matches_command_topic(s, m.topic());
  std::string ids;
  for (const auto& [filter, subscription] : s.state().subscriptions())
    if (subscription.id != 0 && matches(filter.view()))
      mqtt::append_subscription_identifier(subscription.id, ids);
  return command_fits(m, limits, ids) ? ids : "";
}

}  // namespace

// -- the connection begins ----------------------------------------------------

command_link::command_link(session& s)
    : session_(s),
      replies_(std::make_shared<command::reply_matcher>(
          s.client_id(), s.user().user_name, !s.client_side().checked_user().user_name.empty())) {}

command_link& command_link::attach(session& s) {
  s.state().to_client.set_slot(std::make_unique<command_link>(s));
  s.client_side().note_commands(true);
  return *of(s);
}

void command_link::connect(session& s, bool session_present) {
  command_link& l = attach(s);
  const uint32_t wait_ms = s.node().in_force().commands.subscribe_wait_ms();
  if (!session_present && wait_ms > 0)
    s.home().timers().set(l.subscribe_wait_, s.home().now_ms() + wait_ms);
  l.load_replies();
}

// The result goes to the reactor, because the session may have ended by then.
void command_link::load_replies() {
  replies_->begin_load();
  auto loaded = [this, ended = ended_, replies = replies_,
                 &node = session_.node()](std::vector<command::awaited_reply> all) {
    if (!all.empty() && replies->has_skipped_messages())
      log::warn("command_reply_skipped", {{"client_id", replies->client_id()}});
    for (command::awaited_reply& r : all)
      if (!*ended && succeeds_user(session_.client_side(), r.source.user()))
        r.source.set_user(std::string(session_.user().user_name));
    const uint32_t most = node.in_force().commands.awaited_replies_max();
    for (command::operation& o : replies->end_load(std::move(all), most, command::clock::now()))
      *ended ? node.commands->run(std::move(o)) : commit(std::move(o));
    if (!*ended) proceed_or_detach();
  };
  session_.node().commands->run_soon(
      {.client_id = replies_->client_id(),
       .what = command::find_next{.with_awaited = true},
       .done = [&home = session_.home(), loaded = std::move(loaded)](const command::result& r) {
         home.post([loaded, all = r.awaited]() mutable { loaded(std::move(all)); });
       }});
}

void command_link::proceed_or_detach() {
  proceed();
  session_.end_call();
  if (subscribe_wait_.armed()) return;
  subscribed_.clear();
  if (number_ != 0 || replies_->wants_messages()) return;
  session_.client_side().note_commands(false);
  session_.state().to_client.set_slot(nullptr);  // destroys this object
}

void command_link::on_subscribe(std::string_view filter) {
  if (!subscribe_wait_.armed()) return;
  subscribed_.emplace(filter);
  has_new_subscription_ = true;
}

void command_link::on_unsubscribe(std::string_view filter) {
  subscribed_.erase(std::string(filter));
}

// -- from an offer to the PUBLISH ---------------------------------------------

// The offer of a later command means that the present one has ended.
void command_link::take(session& s, const command::offer& o) {
  if (!s.connection()) return;
  command_link& l = of(s) ? *of(s) : attach(s);
  if (l.phase_ < phase::needs_window && o.record.number() > l.number_) l.begin(o);
}

void command_link::begin(const command::offer& o) {
  id_ = o.record.id();
  number_ = o.record.number();
  user_ = o.record.user();
  user_is_named_ = o.record.user_is_named();
  route_ = o.content.has_route() ? o.content.route() : o.record.topic();
  mqtt::publish_properties props;
  props.forwarded = o.content.properties();
  created_ms_ = o.record.created_ms();
  std::string with_id;
  if (const auto* observer = session_.node().observer)
    props.forwarded = with_id = observer->properties_of(
        {id_, o.record.topic(), o.record.traceparent(), {}, created_ms_}, props.forwarded);
  props.message_expiry_interval = UINT32_MAX;  // for the size; transmit() sets it
  message_ = mqtt::message::make({o.record.topic(), o.content.payload(), 1, false, props, 0});
  if (auto safe = mqtt::without_control_properties(*message_)) message_ = std::move(safe);
  while (!command_fits(*message_, session_.state().to_client.client())) {
    mqtt::message_ptr smaller = mqtt::without_added_property(*message_);
    if (!smaller) break;
    message_ = std::move(smaller);
  }
  phase_ = phase::waiting;
  proceed();
}

void command_link::proceed() {
  core::outgoing& to_client = session_.state().to_client;
  if (pause_after_suback()) return;
  if (phase_ == phase::committed) return transmit();
  if (phase_ == phase::waiting && !replies_->is_loading() && is_client_listening()) {
    phase_ = phase::needs_window;
    to_client.reserve_slot();
  }
  if (phase_ != phase::needs_window || !check_receiver()) return;
  if (!to_client.lend_identifier(static_cast<uint64_t>(number_))) return;
  phase_ = phase::committing;
  commit(command::begin_attempt{number_, replies_->source_for(*message_)});
}

bool command_link::is_client_listening() const {
  if (awaits_suback()) return false;
  return !subscribe_wait_.armed() ||
         std::ranges::any_of(subscribed_, matches_command_topic(session_, message_->topic()));
}

// A program that registers its handler upon the SUBACK would miss a PUBLISH in the same read.
bool command_link::pause_after_suback() {
  constexpr uint64_t pause_ms = 50;
  const uint64_t now_ms = session_.home().now_ms();
  if (has_new_subscription_ && !awaits_suback()) {
    has_new_subscription_ = false;
    pause_until_ms_ = now_ms + pause_ms;
  }
  if (phase_ != phase::waiting || now_ms >= pause_until_ms_) return false;
  session_.home().timers().set(timer_, pause_until_ms_);
  return true;
}

bool command_link::awaits_suback() const {
  return session_.node().in_force().commands.subscribe_wait_ms() > 0 &&
         session_.client_side().is_subscribing();
}

// Not empty: the command stays queued, because this client may only have chosen the device's ID.
std::string_view command_link::why_withheld() const {
  const client& c = session_.client_side();
  if (user_is_named_ && user_ != c.checked_user().user_name)
    return "the client has not authenticated as the command's user";
  if (!c.login()) return {};
  const bool is_p2p = node_context::p2p_target(route_) == session_.client_id();
  // All tokens of an access key share its user name, so that name proves nothing.
  if (c.login()->has_product_tokens())
    return c.login()->may_receive(route_, is_p2p)
               ? ""
               : "the client's tokens do not allow it to read the topic";
  if (!user_.empty() || c.login()->may_receive(route_, is_p2p) || c.login()->binds_client_id())
    return {};
  return "the command names no user, and the client may not subscribe to its topic";
}

bool command_link::withhold_if_denied() {
  const std::string_view why = why_withheld();
  if (why.empty()) return false;
  log::warn("command_withheld", {{"client_id", session_.client_id()},
                                 {"user", session_.user().user_name},
                                 {"command", id_},
                                 {"topic", route_},
                                 {"why", why}});
  session_.node().events.add(session_.client_id(),
                             {wall_clock_ms(), operate::client_event::kind::denied, "command",
                              core::shared_text(id_ + ": " + std::string(why))});
  phase_ = phase::withheld;
  session_.state().to_client.release_slot();
  resume_queue();
  return true;
}

void command_link::on_changed_rights() {
  if (phase_ != phase::withheld || !why_withheld().empty()) return;
  phase_ = phase::waiting;
  proceed();
}

// False: the command is now withheld or dropped.
bool command_link::check_receiver() {
  if (withhold_if_denied()) return false;
  const client& c = session_.client_side();
  const access::role_ptr role = c.login() ? c.login()->role() : nullptr;
  const bool is_for_another_user =
      !user_.empty() && user_ != session_.user().user_name && !succeeds_user(c, user_);
  const bool is_forbidden =
      role && role->enforced() &&
      (is_for_another_user ||
       !access::rights(role, c.checked_user()).may_receive(route_, /*is_p2p=*/true));
  if (!is_forbidden && command_fits(*message_, session_.state().to_client.client())) return true;
  give_up(command::Record::DROPPED, is_forbidden ? "not_authorized" : "too_large");
  return false;
}

void command_link::on_attempt(const command::result& r) {
  if (r.what == command::outcome::applied) {
    deadline_ = r.deadline;
    phase_ = phase::committed;
    return transmit();
  }
  if (r.record.state() != command::Record::AWAITING_REPLY) replies_->forget(number_);
  release_window();
  resume_queue();
  session_.node().commands->run_soon(
      {.client_id = replies_->client_id(), .what = command::find_next{}});
}

// The commit may have taken long, so everything is checked again.
void command_link::transmit() {
  net::reactor& home = session_.home();
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline_ - command::clock::now());
  if (left.count() <= 0) return give_up(command::Record::EXPIRED, "");
  if (!check_receiver()) return;
  if (!session_.node().commands->may_transmit() || awaits_suback())
    return home.timers().set(timer_, home.now_ms() + lease_check_ms);

  if (auto source = replies_->source_for(*message_))
    replies_->add({id_, number_, *std::move(source), deadline_});
  const std::string ids = command_subscription_ids(session_, *message_);
  const auto left_s = static_cast<uint64_t>(std::chrono::ceil<std::chrono::seconds>(left).count());
  mqtt::encode(*message_, session_.state().to_client.client().ver,
               {.qos = 1,
                .packet_id = packet_id,
                .subscription_ids = ids,
                .now_ms = message_->expires_ms() - left_s * 1000},
               session_.connection()->out());
  if (auto* observer = session_.node().observer) {
    const bool has_waited = created_ms_ < session_.connection()->opened_ms;
    observer->record({id_, message_->topic(), {}, {}, created_ms_},
                     {.what = "sent",
                      .reason = has_waited ? "predates_connection" : "",
                      .client_id = session_.client_id(),
                      .is_last = false});
  }
  message_ = {};
  phase_ = phase::in_flight;
  unblocked_ms_ = home.now_ms();
  home.timers().set(timer_, home.now_ms() + puback_check_ms);
  home.count().sent[1].add();
  home.count().packets_sent[mqtt::packet_type::publish].add();
  session_.connection()->changed();
}

void command_link::give_up(command::Record::State state, std::string_view reason) {
  replies_->forget(number_);
  commit(command::give_up{number_, state, std::string(reason)});
  release_window();
  resume_queue();
}

void command_link::release_window() {
  phase_ = phase::idle;
  timer_.cancel();
  message_ = {};
  session_.state().to_client.release_slot();
}

void command_link::resume_queue() {
  core::tally none;
  session_.deliveries().acknowledged(none);
}

// -- the PUBACK and the reply -------------------------------------------------

void command_link::on_timer() {
  session& s = session_;
  if (phase_ != phase::in_flight) {
    proceed();
    return s.end_call();
  }
  s.home().timers().set(timer_, s.home().now_ms() + puback_check_ms);
  // The PUBACK may be in the socket, unread.
  if (why_overdue().empty() || s.client_side().is_held()) return;
  const command::abandon_flag ended = ended_;
  if (s.connection()->read_waiting() || *ended || phase_ != phase::in_flight) return;
  s.client_side().fail(mqtt::reason::quota_exceeded,
                       "the command " + id_ + " has no PUBACK" + std::string(why_overdue()));
  s.end_call();  // this object has gone with the connection
}

std::string_view command_link::why_overdue() {
  constexpr uint64_t blocked_ms_max = 3000;      // as for other messages (output_watch.hpp)
  constexpr size_t slow_in_flight_min = 12'000;  // half of what can follow the command
  const core::outgoing& o = session_.state().to_client;
  const uint64_t now_ms = session_.home().now_ms();
  // A client that has not acknowledged the later messages either is only slow.
  if (o.id_of(o.end_sequence()) != packet_id || o.in_flight() >= slow_in_flight_min)
    unblocked_ms_ = now_ms;
  if (now_ms - unblocked_ms_ >= blocked_ms_max) return ", and blocks the packet identifiers";
  const std::chrono::milliseconds stall(session_.node().limits().receiver_stall_ms());
  if (command::clock::now() < deadline_ + stall) return {};
  return " limits.receiver_stall_ms after its deadline";
}

// The end of the read resumes the queue, as after any acknowledgement.
void command_link::on_puback(uint16_t id, mqtt::reason code) {
  if (phase_ != phase::in_flight || id != packet_id) return;
  if (mqtt::is_error(code)) replies_->forget(number_);
  const uint32_t most = session_.node().in_force().commands.awaited_replies_max();
  for (command::operation& o : replies_->acknowledge(number_, most, command::clock::now()))
    commit(std::move(o));
  commit(command::acknowledge{number_, static_cast<uint8_t>(code)});
  release_window();
}

void command_link::on_publish(std::string_view topic, const mqtt::message_ptr& m) {
  if (!replies_->wants_messages()) return;
  if (auto reply = replies_->match(topic, m, command::clock::now())) commit(*std::move(reply));
}

void command_link::commit(command::transition t) {
  commit(command::operation{replies_->client_id(), id_, std::move(t)});
}

// The session stays on this node until the commit, so its next connection sees the result.
void command_link::commit(command::operation o) {
  const bool is_attempt = o.is<command::begin_attempt>();
  if (is_attempt) o.abandoned = ended_;
  if (session_.hook()) session_.hook()->command_write_begins();
  if (is_attempt || session_.hook())
    o.done = [to = caf::actor_cast<session_actor>(&session_), ended = ended_,
              is_attempt](const command::result& r) {
      caf::anon_send(to, session_task{[ended, is_attempt, r](session& s) {
                       if (is_attempt && !*ended) of(s)->on_attempt(r);
                       if (s.hook()) s.hook()->command_write_ended();
                     }});
    };
  session_.node().commands->run(std::move(o));
}

}  // namespace dunlin
