// The client's messages that wait for admission (held_publishes.hpp).
#include <string>
#include <utility>

#include "broker/mqtt/topic.hpp"
#include "broker/routing/router.hpp"
#include "broker/session/client.hpp"
#include "broker/session/held_publishes.hpp"
#include "runtime/waits.hpp"

namespace dunlin {

using fate = held_publishes::fate;

// True: it has taken the message, to refuse it, to hold it or to route it only to rules.
bool client::diverts(mqtt::message_ptr& msg, const arrival& a) {
  const uint8_t qos = msg->qos();
  const uint16_t packet_id = a.packet.packet_id;
  std::span<const gate_ptr> gates;
  if (qos > 0 && a.delay_s == 0 && !a.only_rules) gates = held_publishes::gates_for(session_, *msg);
  const bool waits =
      !gates.empty() || (held_ && !held_->empty() && (qos > 0 || held_->has_topic(msg->topic())));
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
  if (!held_) {
    held_ = std::make_unique<held_publishes>(session_);
    if (session_.trace()) session_.trace()->note("held", "", "its messages wait for admission");
  }
  held_publishes::message& m = held_->add(std::move(msg), slot, gates);
  m.only_rules = a.only_rules;
  m.has_begun = has_begun;
  if (!a.only_rules) m.delay_s = a.delay_s;
  if (!a.only_rules && qos == 2 && session_.status().is_stored()) m.qos2_id = packet_id;
  return true;
}

void client::take(const granted& g) {
  if (!held_ || !held_->take(g)) return;
  session_.deliveries().note_response(g.has_waited);
  read_acks acks = begin_read();
  route_admitted();
  end_read(acks, 0, 0);
  if (waits_for_answers_) resume_reading();
}

void client::route_admitted() {
  const core::packet_order* o = order();
  while (!o || !o->holds_qos0()) {
    if (held_->is_first_admitted()) {
      route_first_held(true);
    } else if (held_->is_first_overdue()) {
      session_.state().from_client.refuse(held_->pop(fate::discarded).slot,
                                          mqtt::reason::quota_exceeded);
      session_.home().count().published.add();
      session_.home().count().refused.add();
    } else {
      return;
    }
  }
}

void client::route_first_held(bool qos0_may_wait) {
  held_publishes::message m = held_->pop(fate::routed);
  if (m.only_rules) return route_to_rules({std::move(m.msg), m.slot});
  if (core::packet_order* o = order(); o && m.delay_s == 0) {
    const bool is_ordered = m.msg->qos() > 0 || (qos0_may_wait && o->has_uncommitted());
    if (is_ordered && waits_for_commit(*o, m.msg)) return;
  }
  router& to = router::of_this_thread();
  if (m.delay_s > 0 || m.qos2_id != 0)
    return route_special({std::move(m.msg), m.slot, {}, m.delay_s, m.qos2_id});
  const bool repeats = to.repeats(m.msg->topic());
  to.add(session_.node(), std::move(m.msg), m.slot, repeats);
}

// Once one message is forgotten, the later ones must not overtake its retransmission.
void client::end_holding(bool may_forget, bool is_taken_over) {
  if (!held_) return;
  send_batches();
  bool forgets = false;
  uint64_t forgotten = 0;
  while (!held_->empty()) {
    forgets = forgets || (held_->may_forget_first(is_taken_over) && may_forget);
    if (!forgets || !held_->may_discard_first()) {
      route_first_held(false);
      continue;
    }
    session_.state().from_client.forget(held_->pop(fate::discarded).slot);
    ++forgotten;
  }
  metrics::count_forgotten(forgotten);
  if (forgotten > 0 && session_.trace())
    session_.trace()->note("forgotten", "",
                           std::to_string(forgotten) + " messages had waited for admission");
  held_.reset();
  send_batches();
  session_.state().from_client.end_read(std::exchange(batches_sent_, 0));
}

// During a read. With PostgreSQL, a QoS 0 message waits for the commit of earlier ones, and the end
// of the connection has to wait behind it. True: it does.
bool client::routes_held_before_end() {
  const core::packet_order* o = order();
  if (!o || !held_ || !held_->has_qos0() || held_->may_forget_first(false)) return false;
  held_->admit_all();
  route_admitted();
  return o->holds();
}

// A change of subscriptions must not precede the client's own messages. A SUBSCRIBE that changes
// nothing, as after a reconnect, concerns only the retained ones.
void client::route_held_if_matching(std::string_view filter, bool only_retained) {
  const auto shared = mqtt::parse_shared(filter);
  if (held_ && held_->matches(shared ? shared->filter : filter, only_retained))
    end_holding(false, false);
}

void client::end_read_with_held(uint32_t batches) {
  core::incoming& in = session_.state().from_client;
  held_publishes::forget_gates();
  in.end_read(batches, held_ ? held_->end_read(in.open_slots()) : in.open_slots());
  if (held_ && held_->empty()) held_.reset();
}

}  // namespace dunlin
