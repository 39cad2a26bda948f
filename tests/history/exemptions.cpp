#include "tests/history/exemptions.hpp"

#include "tests/history/incident.hpp"
#include "tests/history/single_node.hpp"

namespace dunlin::history {
namespace {

using enum violation;

bool evicts(const fault& x) { return x.end_ms - x.begin_ms >= eviction_ms; }

// Whether some client of that node received the message before that moment.
bool delivered_on(const facts& f, const message& m, const std::string& node, moment before) {
  for (const auto& [id, c] : f.clients)
    for (const delivery& d : c.deliveries)
      if (d.what == &m && d.on->node == node && d.at < before) return true;
  return false;
}

// From the CONNACK before the connection of the breach to its own.
period since_former(const incident& i) {
  moment former = 0;
  for (const connection& c : i.receiver->connections)
    if (c.connack < i.b.on->connect) former = c.connect;
  return {i.f.ms(former), i.f.ms(i.b.on->connack)};
}

// -- subscriptions --------------------------------------------------------------------------------

enum class flaw : uint8_t { none, unannounced, replaced, withdrawn, crashed };

// Whether the client went on with another session, which lacks the subscription. A client that
// subscribes again in response to CONNACK must lose nothing.
bool is_replaced(const incident& i, const subscription& s) {
  constexpr uint64_t at_once_ms = 10;
  const facts& f = i.f;
  const period granting{f.ms(s.sent), f.ms(s.granted)};
  return std::ranges::any_of(i.receiver->connections, [&](const connection& c) {
    if (c.connect < s.sent || !c.accepted() || f.ms(c.connect) > i.transit.to_ms) return false;
    const bool renews = std::ranges::any_of(i.receiver->subscriptions, [&](const subscription& t) {
      return t.on == &c && t.text == s.text && t.granted != never &&
             f.ms(t.sent) <= f.ms(c.connack) + at_once_ms;
    });
    // An abandoned CONNECT may have created the session that is present.
    const bool is_new =
        !c.present || std::ranges::any_of(i.receiver->connections, [&](const connection& tried) {
          return tried.next == &c && !tried.accepted() && is_failed_takeover(f, tried);
        });
    return !renews && is_failed_takeover(f, c) &&
           (is_new || had_two_sessions(f, *i.receiver, granting));
  });
}

flaw flaw_of(const incident& i, const subscription& s) {
  const facts& f = i.f;
  const period granting{f.ms(s.sent), f.ms(s.granted)};
  for (const connection* c = s.on; i.in_memory && c && f.ms(c->connect) <= i.transit.to_ms;
       c = c->next) {
    const period held{std::max(granting.from_ms, f.ms(c->connect)),
                      std::min(i.transit.to_ms, f.ms(c->next ? c->next->connect : never))};
    if (crashed(f, held, holders_of(f, *i.receiver, held))) return flaw::crashed;
  }
  if (are_separated(f, granting, {s.on->node}, i.sources) &&
      with_failures(f, granting).overlaps(i.sending))
    return flaw::unannounced;
  if (s.revoked != never && f.ms(s.revoked) <= i.transit.to_ms && i.is_delayed())
    return flaw::withdrawn;
  return is_replaced(i, s) ? flaw::replaced : flaw::none;
}

// Every subscription that promised the message has a flaw, and one has this flaw.
template <flaw Wanted>
bool subscription_is(const incident& i) {
  if (!i.is_loss() && !i.is(out_of_order)) return false;
  const message& m = *i.b.what;
  std::set<flaw> flaws;
  for (const subscription& s : i.receiver->subscriptions)
    if (s.on->session_ends >= i.b.at && covers(s, m, std::min(m.acknowledged, i.b.at)))
      flaws.insert(flaw_of(i, s));
  return flaws.contains(Wanted) && !flaws.contains(flaw::none);
}

bool unannounced_client(const incident& i) {
  if (!i.is_loss() || p2p_receiver(i.b.what->topic).empty()) return false;
  const connection* first = nullptr;  // of the session
  for (const connection& c : i.receiver->connections)
    if (c.connack < i.b.what->sent && (!first || c.session_begins != first->session_begins))
      first = &c;
  const period p{i.f.ms(first->connect), i.f.ms(first->connack)};
  return are_separated(i.f, p, {first->node}, i.sources) &&
         with_failures(i.f, p).overlaps(i.sending);
}

// -- sessions -------------------------------------------------------------------------------------

bool memory_crash(const incident& i) {
  if (!i.in_memory) return false;
  if (i.is(lost_session))
    return crashed(i.f, since_former(i), holders_of(i.f, *i.receiver, since_former(i)));
  if (i.is(wrong_retained) && i.b.newer) {
    // Each node has crashed, or was cut off while others did.
    const uint64_t written_ms = sending_of(i.f, *i.b.newer).from_ms;
    return any_failure(i.f, {written_ms, i.f.ms(never)}, [&](const fault& x) {
      const period p = with_failures(i.f, extent(x));
      return is_crash(x) && x.begin_ms >= written_ms &&
             std::ranges::all_of(all_nodes(i.f), [&](const std::string& node) {
               return crashed(i.f, p, {node}) || is_unresponsive(i.f, p, {node}, {x.node});
             });
    });
  }
  if (!i.is_loss()) return subscription_is<flaw::crashed>(i);
  uint64_t since_ms = 0;  // when the session was last known to exist
  for (const connection& c : i.receiver->connections)
    if (c.connack < i.b.what->sent) since_ms = i.f.ms(c.connect);
  return subscription_is<flaw::crashed>(i) || crashed(i.f, {since_ms, i.transit.to_ms}, i.targets);
}

bool memory_backlog(const incident& i) {
  return i.in_memory && i.is_loss() &&
         any_failure(i.f, with_failures(i.f, i.sending), [&](const fault& x) {
           return !is_crash(x) && separates(x, i.sources, i.targets) &&
                  (evicts(x) || crashed(i.f, {i.sending.from_ms, extent(x).to_ms}, i.sources));
         });
}

bool memory_move(const incident& i) {
  return i.in_memory && i.is_loss() && i.has_moved() &&
         is_unresponsive(i.f, i.sending, i.sources, i.targets);
}

bool qos2_reset(const incident& i) {
  return i.is(lost_session) &&
         std::ranges::any_of(
             i.receiver->subscriptions,
             [&](const subscription& s) { return s.qos == 2 && s.sent < i.b.at; }) &&
         crashed(i.f, since_former(i), holders_of(i.f, *i.receiver, since_former(i)));
}

bool second_session(const incident& i) {
  if (i.is(lost_session)) return had_two_sessions(i.f, *i.receiver, since_former(i));
  if (!i.is(overlapping_connections)) return false;
  // The merge must close the older connection, unless the newer session has ended before it.
  const period takeover{i.f.ms(i.b.on->superseded), i.f.ms(i.b.on->superseded)};
  const uint64_t merged_ms =
      with_failures(i.f, {takeover.from_ms, takeover.to_ms + recovery_ms}).to_ms;
  const bool is_closed = i.f.ms(i.b.on->end) <= merged_ms;
  const connection& newer = *i.b.on->next;
  const bool has_ended = i.f.ms(newer.session_ends) <= merged_ms ||
                         (i.in_memory && crashed(i.f, {takeover.from_ms, merged_ms}, {newer.node}));
  return (is_closed || has_ended) && had_two_sessions(i.f, *i.receiver, takeover);
}

bool unanswered_connect(const incident& i) {
  if (!i.is(unanswered) || i.b.on->accepted() || !i.b.on->clean) return false;
  const uint64_t sent_ms = i.f.ms(i.b.on->connect);
  const period p{sent_ms, sent_ms};
  return holders_of(i.f, *i.receiver, p).size() > 1 &&
         is_unresponsive(i.f, p, {i.b.on->node}, all_nodes(i.f));
}

// -- losses ---------------------------------------------------------------------------------------

bool start_during_failure(const incident& i) {
  return i.is_loss() && any_failure(i.f, with_failures(i.f, i.sending), [&](const fault& start) {
           return is_crash(start) && i.sources.contains(start.node) &&
                  start.end_ms <= i.sending.to_ms &&
                  any_failure(i.f, {start.end_ms, start.end_ms}, [&](const fault& x) {
                    if (is_crash(x) &&
                        (x.node == start.node || x.end_ms <= start.end_ms + in_flight_ms))
                      return false;
                    return separates(x, {start.node}, i.targets);
                  });
         });
}

bool move_in_partial_partition(const incident& i) {
  return i.is_loss() && i.has_moved() && any_failure(i.f, i.sending, [&](const fault& x) {
           return x.kind == "cut" && separates(x, i.sources, i.targets);
         });
}

bool move_in_two_failures(const incident& i) {
  return i.is_loss() && i.has_moved() && any_failure(i.f, i.sending, [&](const fault& first) {
           return separates(first, i.sources, i.targets) &&
                  any_failure(i.f, extent(first), [&](const fault& x) {
                    return x.begin_ms != first.begin_ms && separates(x, i.targets, i.targets);
                  });
         });
}

bool move_after_partial_delivery(const incident& i) {
  return i.is(lost_message) && i.has_moved() && any_failure(i.f, i.sending, [&](const fault& x) {
           const uint64_t sent_ms = i.sending.from_ms;
           return is_network(x) && separates(x, i.sources, i.targets) && sent_ms <= x.begin_ms &&
                  x.begin_ms <= sent_ms + in_flight_ms &&
                  std::ranges::any_of(i.receiver->connections, [&](const connection& c) {
                    return i.f.ms(c.connect) >= sent_ms && i.targets.contains(c.node) &&
                           delivered_on(i.f, *i.b.what, c.node, c.connack);
                  });
         });
}

bool stale_packet_identifier(const incident& i) {
  if (!i.is(lost_message, wrong_retained)) return false;
  const message* m = i.is(lost_message) ? i.b.what : i.b.newer;
  if (!m || m->is_will || m->qos != 2 || m->first_delivered != never) return false;
  bool has_returned = false;  // to an older session, which keeps the identifier after the failure
  for (const connection& c : m->from->owner->connections)
    if (c.connack < m->acknowledged)
      has_returned =
          c.present &&
          (has_returned || had_two_sessions(i.f, *c.owner, {i.f.ms(c.connect), i.f.ms(c.connack)}));
  return has_returned;
}

// -- duplicates and order -------------------------------------------------------------------------

bool publisher_repeats(const incident& i) {
  if (!i.is_repeat() || i.b.what->transmissions < 2) return false;
  return crashed(i.f, i.sending, i.sources) ||
         (i.sources.size() > 1 && is_cut_off(i.f, i.sending, i.sources));
}

bool repeat_in_second_session(const incident& i) {
  if (!i.is_repeat() || i.b.what->transmissions < 2) return false;
  const message& m = *i.b.what;
  return std::ranges::any_of(m.from->owner->connections, [&](const connection& c) {
    return m.sent < c.connect && c.connect < m.last_sent && is_failed_takeover(i.f, c);
  });
}

// The forwarded copy is the repetition, or the newer message that came first.
bool forwarded_after_restart(const incident& i) {
  if (i.in_memory || !i.b.receiver) return false;
  const bool overtakes = i.is(out_of_order) && i.is_delayed();
  if (!overtakes && !(i.is_repeat() && i.has_moved())) return false;
  const message& copy = overtakes ? *i.b.newer : *i.b.what;
  const uint64_t arrived_ms = i.f.ms(overtakes ? i.receiver->arrived.at(&copy) : i.b.at);
  const period sending = sending_of(i.f, copy);
  return any_failure(i.f, sending, [&](const fault& x) {
    return is_crash(x) && !copy.nodes.contains(x.node) && sending.from_ms <= x.end_ms &&
           x.end_ms <= arrived_ms && arrived_ms <= extent(x).to_ms &&
           !nodes_of(i.f, *i.receiver, {arrived_ms, arrived_ms}).contains(x.node);
  });
}

bool redelivery_after_crash(const incident& i) {
  return i.is_repeat() && crashed(i.f, i.transit, i.targets);
}

bool merged_sessions(const incident& i) {
  return (i.is_repeat() || i.is(out_of_order, late_will)) &&
         had_two_sessions(i.f, *i.receiver, i.transit);
}

bool move_during_failure(const incident& i) {
  if (!i.has_moved()) return false;
  return ((i.is_repeat() || i.is(out_of_order)) && i.is_delayed()) ||
         (i.is_repeat() && is_unresponsive(i.f, i.transit, i.sources, all_nodes(i.f)));
}

bool shared_member_unresponsive(const incident& i) {
  return i.is(duplicate) && !i.b.receiver && i.is_delayed();
}

bool retained_correction(const incident& i) {
  return (i.is_repeat() || i.is(out_of_order, late_will)) && i.b.what->retain &&
         is_cut_off(i.f, i.transit, all_nodes(i.f));
}

bool order_across_nodes(const incident& i) {
  if (!i.is(out_of_order, late_will)) return false;
  node_set both = i.sources;
  both.insert(i.b.newer->nodes.begin(), i.b.newer->nodes.end());
  return both.size() > 1 && (i.is_delayed() || are_separated(i.f, i.sending, both, both));
}

bool outdated_subscription(const incident& i) {
  if (!i.is(unexpected_message) || !i.b.what) return false;
  const message& m = *i.b.what;
  const event& e = i.f.at(i.b.at);
  if (e.topic != m.topic || e.qos > m.qos) return false;
  const bool is_late = i.is_delayed() || had_two_sessions(i.f, *i.receiver, i.transit);
  if (p2p_receiver(m.topic) == i.receiver->id) return is_late;
  return std::ranges::any_of(i.receiver->subscriptions, [&](const subscription& s) {
    const uint64_t gone_ms = i.f.ms(std::min(s.gone, s.on->session_ends));
    return s.sent < i.b.at && matches(s.filter, m.topic) &&
           (gone_ms >= i.sending.from_ms
                ? is_late
                : had_two_sessions(i.f, *i.receiver, {gone_ms, i.transit.to_ms}));
  });
}

// -- wills and retained messages ------------------------------------------------------------------

bool will_after_eviction(const incident& i) {
  const bool is_disconnected =
      i.is(missing_will) && !i.is_loss() && i.b.what->from->closed_by_broker;
  if (!i.is(false_will, duplicate_will) && !is_disconnected) return false;
  const uint64_t at_ms = i.f.ms(is_disconnected ? i.b.what->from->end : i.b.at);
  return any_failure(i.f, {i.sending.from_ms, at_ms}, [&](const fault& x) {
    return evicts(x) && at_ms >= x.begin_ms + eviction_ms &&
           separates(x, i.b.what->nodes, all_nodes(i.f));
  });
}

bool earlier_will_after_eviction(const incident& i) {
  if (!i.is(missing_will) || i.is_loss()) return false;
  const connection& c = *i.b.what->from;
  return any_failure(i.f, i.sending, [&](const fault& x) {
    const auto came_from_replica = [&](const connection& earlier) {
      return earlier.connect < c.connect && earlier.will &&
             std::ranges::any_of(i.f.clients, [&](const auto& other) {
               const auto got = other.second.arrived.find(earlier.will);
               return got != other.second.arrived.end() &&
                      i.f.ms(got->second) >= x.begin_ms + eviction_ms &&
                      i.f.ms(got->second) <= extent(x).to_ms;
             });
    };
    return is_network(x) && evicts(x) && separates(x, {c.node}, all_nodes(i.f)) &&
           i.sending.to_ms >= x.end_ms &&
           std::ranges::any_of(c.owner->connections, came_from_replica);
  });
}

bool will_at_crash(const incident& i) {
  if (i.is(wrong_retained) && i.b.newer && i.b.newer->is_will)
    return crashed_just_after(i.f, i.f.ms(i.b.newer->first_delivered), i.b.newer->from->node);
  if (!i.is(missing_will, duplicate_will)) return false;
  if (i.receiver && i.b.what->first_delivered != never &&
      is_unresponsive(i.f, i.sending, i.b.what->nodes, all_nodes(i.f)) &&
      crashed(i.f, i.transit, i.b.what->nodes))
    return true;
  const connection& c = *i.b.what->from;
  // A replica, or the restarted node, publishes it later.
  const auto was_publishing = [&](const std::string& node) {
    return crashed_just_after(i.f, i.sending.to_ms, node);
  };
  if (i.b.what->first_delivered != never &&
      (was_publishing(c.node) || std::ranges::any_of(i.sources, was_publishing)))
    return true;
  const uint64_t due_ms = i.sending.from_ms + uint64_t{c.will_delay_s} * 1000;
  return (!c.closed_by_broker || c.superseded < c.end) && crashed_just_after(i.f, due_ms, c.node);
}

bool will_without_replica(const incident& i) {
  if (!i.is(missing_will) || i.is_loss()) return false;
  const connection& c = *i.b.what->from;
  const period pending = with_failures(i.f, i.sending);
  return any_failure(i.f, pending, [&](const fault& own) {
    if (!is_crash(own) || own.node != c.node || own.begin_ms < i.f.ms(c.connect)) return false;
    const period waiting{own.begin_ms, extent(own).to_ms + uint64_t{c.will_delay_s} * 1000};
    return any_failure(i.f, waiting, [&](const fault& x) {
      // With disks, nodes that crash together publish their own wills.
      return is_crash(x) ? x.node != c.node && (i.in_memory || x.begin_ms != own.begin_ms)
                         : separates(x, {c.node}, all_nodes(i.f));
    });
  });
}

bool stale_will_replica(const incident& i) {
  if (!i.is(false_will, duplicate_will)) return false;
  const node_set& own = i.b.what->nodes;
  const uint64_t left_ms = i.sending.from_ms;
  return is_unresponsive(i.f, {left_ms, left_ms}, own, all_nodes(i.f)) &&
         crashed(i.f, {left_ms, i.f.ms(i.b.at)}, own);
}

bool will_of_second_session(const incident& i) {
  if (!i.is(missing_will, false_will) || i.is_loss()) return false;
  const connection& c = *i.b.what->from;
  const period waiting{i.sending.from_ms, with_failures(i.f, i.sending).to_ms};
  return (i.is(missing_will) || c.superseded != never) && had_two_sessions(i.f, *c.owner, waiting);
}

bool will_in_two_failures(const incident& i) {
  if (!i.is(missing_will, false_will, duplicate_will)) return false;
  const auto affects = [&](const fault& x) {
    return separates(x, i.b.what->nodes, all_nodes(i.f));
  };
  const period p = with_failures(i.f, i.sending);
  return any_failure(i.f, p, [&](const fault& first) {
    return (is_crash(first) || evicts(first)) && affects(first) &&
           any_failure(i.f, {first.begin_ms, extent(first).to_ms},
                       [&](const fault& x) { return x.begin_ms != first.begin_ms && affects(x); });
  });
}

// A client that is connected in the end must be shown as online.
bool outdated_will_retained(const incident& i) {
  return i.is(wrong_retained) && i.b.what && i.b.what->is_will &&
         i.b.what->from->owner->connections.back().end != never &&
         is_cut_off(i.f, i.sending, i.b.what->nodes);
}

bool missed_correction(const incident& i) {
  if (!i.is(stale_presence)) return false;
  const period p =
      with_failures(i.f, {sending_of(i.f, *i.b.newer).from_ms, sending_of(i.f, *i.b.newer).to_ms});
  return any_failure(i.f, p, [&](const fault& x) {
    return !is_crash(x) &&
           (crashed(i.f, extent(x), all_nodes(i.f)) || (evicts(x) && x.kind == "cut"));
  });
}

struct exemption {
  std::string_view name;
  bool (*applies)(const incident&);
};
constexpr exemption exemptions[] = {
    {"memory_crash", memory_crash},
    {"memory_backlog", memory_backlog},
    {"memory_move", memory_move},
    {"qos2_reset", qos2_reset},
    {"unstored_connect", unstored_connect},
    {"second_session", second_session},
    {"unannounced_subscription", subscription_is<flaw::unannounced>},
    {"withdrawn_subscription", subscription_is<flaw::withdrawn>},
    {"replaced_subscription", subscription_is<flaw::replaced>},
    {"unannounced_client", unannounced_client},
    {"start_during_failure", start_during_failure},
    {"move_in_partial_partition", move_in_partial_partition},
    {"stale_packet_identifier", stale_packet_identifier},
    {"will_without_replica", will_without_replica},
    {"outdated_will_retained", outdated_will_retained},
    {"missed_correction", missed_correction},
    {"will_after_eviction", will_after_eviction},
    {"will_at_crash", will_at_crash},
    {"will_of_second_session", will_of_second_session},
    {"stale_will_replica", stale_will_replica},
    {"unanswered_connect", unanswered_connect},
    {"move_in_two_failures", move_in_two_failures},
    {"publisher_repeats", publisher_repeats},
    {"redelivery_after_crash", redelivery_after_crash},
    {"merged_sessions", merged_sessions},
    {"shared_member_unresponsive", shared_member_unresponsive},
    {"move_during_failure", move_during_failure},
    {"order_across_nodes", order_across_nodes},
    {"retained_correction", retained_correction},
    {"outdated_subscription", outdated_subscription},
    {"will_in_two_failures", will_in_two_failures},
    {"move_after_partial_delivery", move_after_partial_delivery},
    {"repeat_in_second_session", repeat_in_second_session},
    {"forwarded_after_restart", forwarded_after_restart},
    {"earlier_will_after_eviction", earlier_will_after_eviction},
};

}  // namespace

std::string_view exemption_for(const facts& f, mode m, const breach& b) {
  if (m != mode::disk && m != mode::memory && m != mode::single_node) return {};
  std::vector<incident> incidents;
  if (b.receiver || (b.kind != lost_message && b.kind != duplicate)) {
    incidents.push_back(incident_of(f, m, b, b.receiver));
  } else {
    const auto shares = [&](const subscription& s) {
      return s.shared && matches(s.filter, b.what->topic);
    };
    for (const auto& [id, c] : f.clients)
      if (std::ranges::any_of(c.subscriptions, shares))
        incidents.push_back(incident_of(f, m, b, &c));
  }
  // A will that was never published cannot have been retained.
  const breach unpublished{.kind = missing_will, .what = b.newer};
  if (b.kind == wrong_retained && b.newer && b.newer->is_will && b.newer->first_delivered == never)
    incidents.push_back(incident_of(f, m, unpublished, nullptr));
  if (m == mode::single_node) return single_node_exemption(incidents);
  for (const exemption& e : exemptions)
    if (std::ranges::any_of(incidents, e.applies)) return e.name;
  return {};
}

std::vector<std::string_view> exemption_names() {
  std::vector<std::string_view> names;
  for (const exemption& e : exemptions) names.push_back(e.name);
  return names;
}

}  // namespace dunlin::history
