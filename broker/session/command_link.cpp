#include "broker/session/command_link.hpp"

#include <algorithm>

#include "base/utf8.hpp"
#include "broker/commands/service.hpp"
#include "broker/mqtt/added_properties.hpp"
#include "broker/mqtt/properties.hpp"
#include "broker/operate/history/observer.hpp"

namespace dunlin {
namespace {

bool command_fits(const mqtt::message& m, const core::client_limits& limits) {
  return mqtt::encoded_size(m, limits.ver, {.qos = 1, .packet_id = 1}) <= limits.packet_bytes_max;
}

}  // namespace

void command_link::ask_for_next(session& s) {
  s.node().commands->run_soon(
      {.client_id = std::string(s.client_id()), .what = command::find_next{}});
}

void command_link::take(session& s, const command::offer& o) {
  if (!s.connection()) return;
  if (!of(s)) {
    s.state().to_client.set_slot(std::make_unique<command_link>(s));
    s.client_side().note_commands();
  }
  if (command_link* l = of(s); l->phase_ == phase::idle && o.record.number() > l->number_)
    l->begin(o);
}

void command_link::begin(const command::offer& o) {
  id_ = o.record.id();
  number_ = o.record.number();
  user_ = o.record.user();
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
  while (!command_fits(*message_, session_.state().to_client.client())) {
    mqtt::message_ptr smaller = mqtt::without_added_property(*message_);
    if (!smaller) break;
    message_ = std::move(smaller);
  }
  phase_ = phase::needs_window;
  session_.state().to_client.reserve_slot();
  begin_if_window_allows();
}

// Empty: the client may get the command.
std::string_view command_link::why_refused() const {
  const client& c = session_.client_side();
  if (const access::role_ptr role = c.login() ? c.login()->role() : nullptr;
      role && role->enforced()) {
    const bool is_for_another_user = !user_.empty() && user_ != session_.user().user_name;
    if (is_for_another_user ||
        !access::rights(role, c.checked_user()).may_receive(route_, /*is_p2p=*/true))
      return "not_authorized";
  }
  return command_fits(*message_, session_.state().to_client.client()) ? "" : "too_large";
}

void command_link::begin_if_window_allows() {
  if (phase_ != phase::needs_window) return;
  if (const auto why = why_refused(); !why.empty()) return give_up(command::Record::DROPPED, why);
  if (!session_.state().to_client.lend_identifier(static_cast<uint64_t>(number_))) return;
  phase_ = phase::committing;
  commit(id_, command::begin_attempt{number_});
}

void command_link::on_attempt(const command::result& r) {
  if (r.what == command::outcome::applied) {
    deadline_ = r.deadline;
    return transmit();
  }
  release_window();
  resume_queue();
  ask_for_next(session_);
}

// The commit may have taken long, so everything is checked again.
void command_link::transmit() {
  constexpr uint64_t lease_check_ms = 100;
  net::reactor& home = session_.home();
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline_ - command::clock::now());
  if (left.count() <= 0) return give_up(command::Record::EXPIRED, "");
  if (const auto why = why_refused(); !why.empty()) return give_up(command::Record::DROPPED, why);
  if (!session_.node().commands->may_transmit())
    return home.timers().set(lease_timer_, home.now_ms() + lease_check_ms);

  const mqtt::publish_properties props = mqtt::parse_forwarded(message_->properties());
  forget_late_replies();
  if (props.response_topic)
    replies_.push_back({id_, number_, std::string(*props.response_topic),
                        std::string(props.correlation_data.value_or("")), deadline_});
  const auto left_s = static_cast<uint64_t>(std::chrono::ceil<std::chrono::seconds>(left).count());
  mqtt::encode(*message_, session_.state().to_client.client().ver,
               {.qos = 1, .packet_id = packet_id, .now_ms = message_->expires_ms() - left_s * 1000},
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
  home.count().sent[1].add();
  home.count().packets_sent[mqtt::packet_type::publish].add();
  session_.connection()->changed();
}

void command_link::give_up(command::Record::State state, std::string_view reason) {
  commit(id_, command::give_up{number_, state, std::string(reason)});
  release_window();
  resume_queue();
}

void command_link::release_window() {
  phase_ = phase::idle;
  message_ = {};
  session_.state().to_client.release_slot();
}

void command_link::resume_queue() {
  core::tally none;
  session_.deliveries().acknowledged(none);
}

// The end of the read resumes the queue, as after any acknowledgement.
void command_link::on_puback(uint16_t id, mqtt::reason code) {
  if (phase_ != phase::in_flight || id != packet_id) return;
  if (mqtt::is_error(code))
    std::erase_if(replies_, [this](const awaited_reply& r) { return r.number == number_; });
  commit(id_, command::acknowledge{number_, static_cast<uint8_t>(code)});
  release_window();
}

void command_link::forget_late_replies() {
  std::erase_if(replies_, [now = command::clock::now()](const awaited_reply& r) {
    return r.deadline <= now;
  });
}

void command_link::on_publish(std::string_view topic, const mqtt::message& m) {
  constexpr size_t reply_bytes_max = 64 << 10;
  if (replies_.empty()) return;
  forget_late_replies();
  const auto data = mqtt::parse_forwarded(m.properties()).correlation_data;
  const auto awaited = std::ranges::find_if(replies_, [&](const awaited_reply& r) {
    return r.topic == topic && (!data || *data == r.correlation_data);
  });
  if (awaited == replies_.end()) return;
  command::Reply reply;
  size_t kept = std::min(m.payload().size(), reply_bytes_max);
  if (kept < m.payload().size() && utf8_valid(m.payload()))  // text stays text
    while (utf8_sequence(m.payload().substr(kept)) == 0) --kept;
  reply.set_payload(std::string(m.payload().substr(0, kept)));
  if (m.properties().size() <= reply_bytes_max) reply.set_properties(std::string(m.properties()));
  reply.set_truncated(std::max(m.payload().size(), m.properties().size()) > reply_bytes_max);
  commit(awaited->id, command::take_reply{awaited->number, std::move(reply)});
  replies_.erase(awaited);
}

// The session stays on this node until the commit, so its next connection sees the result.
void command_link::commit(const std::string& id, command::transition t) {
  command::operation o{std::string(session_.client_id()), id, std::move(t)};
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
