// The client's packets that wait: for earlier ones (core/packet_order.hpp), or for admission.
#include <string>
#include <utility>

#include "broker/mqtt/topic.hpp"
#include "broker/routing/router.hpp"
#include "broker/session/client.hpp"
#include "broker/session/publisher/admission_wait.hpp"

namespace dunlin {

void client::on_malformed(const mqtt::malformed& m, std::string_view bytes) {
  if (core::packet_order* o = order(); o && o->holds()) {
    o->hold(bytes);
    return o->end_after_held(core::packet_order::ending::malformed);
  }
  if (m.code != mqtt::reason::packet_too_large) {
    fail(m.code, m.why);
    return;
  }
  const auto unlimited = mqtt::next_frame(bytes, ~size_t{0});
  const auto* whole = std::get_if<mqtt::frame>(&unlimited);
  const auto* part = std::get_if<mqtt::need_more>(&unlimited);
  const size_t size = whole ? whole->size : part ? part->size : bytes.size();
  fail(m.code, "a packet of " + std::to_string(size) + " bytes exceeds limits.packet_bytes_max (" +
                   std::to_string(promised().packet_bytes_max()) + " bytes)");
}

// True: the order has taken the message.
bool client::waits_for_commit(core::packet_order& o, mqtt::message_ptr& msg) {
  const node_context& n = session_.node();
  const core::incoming& in = session_.state().from_client;
  const uint32_t first_open_read = in.next_read() - in.waiting();
  const std::string_view topic = msg->topic();
  if (msg->qos() > 0) {
    if (router::of_this_thread().may_reach_inboxes(n, topic))
      o.note_uncommitted(topic, in.next_read(), first_open_read);
    return false;
  }
  if (!o.qos0_must_wait(topic, first_open_read) || !router::reaches_inboxes(n, topic)) return false;
  send_batches();
  session_.hook()->await_commit(o.hold_qos0(std::move(msg)));
  return true;
}

bool client::is_subscribing() const {
  if (!subscriptions_.empty()) return true;
  for (std::string_view rest = order() ? order()->held() : ""; !rest.empty();) {
    const auto next = mqtt::next_frame(rest, promised().packet_bytes_max());
    const auto* f = std::get_if<mqtt::frame>(&next);
    if (!f) break;
    if (f->type == mqtt::packet_type::subscribe) return true;
    rest.remove_prefix(f->size);
  }
  return false;
}

// The held packets are handled like one read.
void client::resume_held() {
  core::packet_order* o = order();
  if (!o || !session_.connection() || !o->may_resume(promised().packet_bytes_max())) return;
  const bool was_stopped = o->stops_reading();
  read_acks acks = begin_read();
  if (auto msg = o->take_qos0()) router::of_this_thread().add(session_.node(), {std::move(msg)});
  if (held_) held_->route_admitted();
  while (session_.connection()) {
    const std::string_view rest = o->held();
    const auto next = o->take_next(promised().packet_bytes_max());
    if (!next) break;
    if (const auto* f = std::get_if<mqtt::frame>(&*next))
      handle_held(*f, acks);
    else if (const auto* m = std::get_if<mqtt::malformed>(&*next))
      on_malformed(*m, rest);
  }
  o->shrink();
  end_read(acks, 0, 0);
  if (!session_.connection()) return;
  using ending = core::packet_order::ending;
  if (!o->holds() && o->pending_end() == ending::taken_over)
    session_.disconnect(departure::taken_over, mqtt::reason::session_taken_over,
                        "the client connected again");
  else if (!o->holds() && o->pending_end() == ending::closed)
    on_closed();
  else if (was_stopped)
    resume_reading();
}

// -- admission ----------------------------------------------------------------

// True: it has taken the message, to refuse it, to hold it or to route it only to rules.
bool client::diverts(mqtt::message_ptr& msg, const arrival& a) {
  const uint8_t qos = msg->qos();
  const uint16_t packet_id = a.packet.packet_id;
  std::span<const gate_ptr> gates;
  if (qos > 0 && a.delay_s == 0 && !a.only_rules) gates = held_publishes::gates_for(session_, *msg);
  const bool waits = !gates.empty() || (held_ && !held_->messages().empty() &&
                                        (qos > 0 || held_->messages().has_topic(msg->topic())));
  if (!waits && !a.only_rules) return false;

  const bool has_begun =
      a.only_rules || (qos == 2 && session_.hook() && session_.hook()->has_receipt(packet_id));
  if (!has_begun && held_publishes::speaks_mqtt5(session_) && refuse_if_blocked(gates))
    return refuse(a.packet, mqtt::reason::quota_exceeded);

  core::incoming& in = session_.state().from_client;
  const uint32_t slot = qos > 0 ? in.add(packet_id, qos, a.fingerprint) : in.open_slots();
  if (!waits) {
    route_to_rules({std::move(msg), qos > 0 ? slot : core::incoming::no_slot});
    return true;
  }
  if (!held_) held_ = std::make_unique<admission_wait>(*this);
  held_publishes::message& m = held_->messages().add(std::move(msg), slot, gates);
  m.only_rules = a.only_rules;
  m.has_begun = has_begun;
  if (!a.only_rules) m.delay_s = a.delay_s;
  if (!a.only_rules && qos == 2 && session_.status().is_stored()) m.qos2_id = packet_id;
  return true;
}

void client::take(const granted& g) {
  if (!held_ || !held_->messages().take(g)) return;
  session_.deliveries().note_response(g.has_waited);
  read_acks acks = begin_read();
  held_->route_admitted();
  end_read(acks, 0, 0);
  if (waits_for_answers_) resume_reading();
}

void client::end_holding(bool may_forget, bool is_taken_over) {
  if (!held_) return;
  send_batches();
  held_->end(may_forget, is_taken_over);
  held_.reset();
  send_batches();
  session_.state().from_client.end_read(std::exchange(batches_sent_, 0));
}

// A change of subscriptions must not precede the client's own messages. A SUBSCRIBE that changes
// nothing, as after a reconnect, concerns only the retained ones.
void client::route_held_if_matching(std::string_view filter, bool only_retained) {
  const auto shared = mqtt::parse_shared(filter);
  if (held_ && held_->messages().matches(shared ? shared->filter : filter, only_retained))
    end_holding(false, false);
}

void client::end_read_with_held(uint32_t batches) {
  core::incoming& in = session_.state().from_client;
  held_publishes::forget_gates();
  in.end_read(batches, held_ ? held_->messages().end_read(in.open_slots()) : in.open_slots());
  if (held_ && held_->messages().empty()) held_.reset();
}

// A rule's spool is a separate write, which a refusal or a crash may have prevented.
void client::route_to_rules(publish_item item) {
  if (node_context::p2p_target(item.msg->topic()).empty())
    router::of_this_thread().add_for_rules(std::move(item));
}

}  // namespace dunlin
