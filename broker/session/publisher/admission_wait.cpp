#include "broker/session/publisher/admission_wait.hpp"

#include <string>
#include <utility>

#include "broker/routing/router.hpp"
#include "runtime/waits.hpp"

namespace dunlin {

using fate = held_publishes::fate;

admission_wait::admission_wait(client& c) : client_(c), session_(c.owner()), messages_(session_) {
  if (session_.trace()) session_.trace()->note("held", "", "its messages wait for admission");
}

void admission_wait::route_admitted() {
  const core::packet_order* o = client_.order();
  while (!o || !o->holds_qos0()) {
    if (messages_.is_first_admitted()) {
      route_first(true);
    } else if (messages_.is_first_overdue()) {
      session_.state().from_client.refuse(messages_.pop(fate::discarded).slot,
                                          mqtt::reason::quota_exceeded);
      session_.home().count().published.add();
      session_.home().count().refused.add();
    } else {
      return;
    }
  }
}

void admission_wait::route_first(bool qos0_may_wait) {
  held_publishes::message m = messages_.pop(fate::routed);
  if (m.only_rules) return client::route_to_rules({std::move(m.msg), m.slot});
  if (core::packet_order* o = client_.order(); o && m.delay_s == 0) {
    const bool is_ordered = m.msg->qos() > 0 || (qos0_may_wait && o->has_uncommitted());
    if (is_ordered && client_.waits_for_commit(*o, m.msg)) return;
  }
  router& to = router::of_this_thread();
  if (m.delay_s > 0 || m.qos2_id != 0 || !m.msg->properties().empty())
    return client_.route_special({std::move(m.msg), m.slot, {}, m.delay_s, m.qos2_id});
  const bool repeats = to.repeats(m.msg->topic());
  to.add(session_.node(), std::move(m.msg), m.slot, repeats);
}

// Once one message is forgotten, the later ones must not overtake its retransmission.
void admission_wait::end(bool may_forget, bool is_taken_over) {
  bool forgets = false;
  uint64_t forgotten = 0;
  while (!messages_.empty()) {
    forgets = forgets || (messages_.may_forget_first(is_taken_over) && may_forget);
    if (!forgets || !messages_.may_discard_first()) {
      route_first(false);
      continue;
    }
    session_.state().from_client.forget(messages_.pop(fate::discarded).slot);
    ++forgotten;
  }
  metrics::count_forgotten(forgotten);
  if (forgotten > 0 && session_.trace())
    session_.trace()->note("forgotten", "",
                           std::to_string(forgotten) + " messages had waited for admission");
}

bool admission_wait::routes_before_end() {
  const core::packet_order* o = client_.order();
  if (!o || !messages_.has_qos0() || messages_.may_forget_first(false)) return false;
  messages_.admit_all();
  route_admitted();
  return o->holds();
}

}  // namespace dunlin
