// Sessions, takeovers and wills (MQTT 5, sections 3.1.2.4, 3.1.2.5, 3.1.4 and 3.2.2.1.1).
#include <absl/strings/str_cat.h>

#include <algorithm>

#include "tests/history/rules.hpp"

namespace dunlin::history {
namespace {

// How long a broker without faults may need to act on the end of a connection.
constexpr uint64_t reaction_ms = 2000;
// Brokers count will delays in steps, and by a clock of their own.
constexpr uint64_t clock_error_ms = 200;

void check_presence(const facts& f, const client& c, verdict& out) {
  const connection* former = nullptr;
  for (const connection& i : c.connections) {
    if (!i.accepted()) continue;
    const std::string where = absl::StrCat(i.name, " at ", i.node, " at ", f.ms(i.connack));
    if (i.present && (i.clean || &i == &c.connections.front()))
      out.breaches.push_back({violation::unexpected_session,
                              where + " resumed a session that cannot exist", nullptr, &c, &i,
                              i.connack});
    if (former && former->session_ends > i.connack) {
      ++out.counts["resumptions"];
      if (!i.present)
        out.breaches.push_back({violation::lost_session,
                                where + " did not find the session of " + former->name, nullptr, &c,
                                &i, i.connack});
    }
    former = &i;
  }
}

// Packets may be on their way when a takeover happens. So only what was caused after the later
// CONNACK shows that both connections were served [MQTT-3.1.4-3].
void check_overlaps(const facts& f, verdict& out) {
  std::map<moment, breach> first;  // by CONNECT
  const auto overlaps = [&](const connection& c, moment at, const std::string& how) {
    first.try_emplace(
        c.connect,
        breach{violation::overlapping_connections,
               absl::StrCat(c.name, " ", how, " at ", f.ms(at), ", after the CONNACK of ",
                            f.at(c.superseded).subject, " at ", f.ms(c.superseded)),
               nullptr, c.owner, &c, at});
  };
  for (const answer& a : f.answers)
    if (a.sent > a.on->superseded) overlaps(*a.on, a.at, "was answered");
  for (const message& m : f.messages)
    if (m.qos > 0 && m.transmissions == 1 && m.sent > m.from->superseded &&
        m.first_delivered != never)
      overlaps(*m.from, m.sent, "published " + m.name);
  for (const auto& [id, c] : f.clients) {
    for (const delivery& d : c.deliveries)
      if (d.what && f.at(d.at).qos > 0 && d.what->sent > d.on->superseded)
        overlaps(*d.on, d.at, "got " + d.what->name);
    for (const connection& i : c.connections)
      if (i.superseded != never && i.end == never) overlaps(i, never, "was still open");
  }
  for (auto& [at, b] : first) out.breaches.push_back(std::move(b));
}

// Whether the node may have ended the connection, or missed its end, unknown to the client.
bool is_disturbed(const facts& f, const connection& c, uint64_t from_ms, uint64_t to_ms) {
  const auto at = [&](std::string_view node) {
    return f.has_fault({"kill", "stop", "wipe", "pause", "isolate"}, from_ms, to_ms, node);
  };
  return at(c.node) || at("database");
}

moment next_attempt(const connection& c) { return c.next ? c.next->connect : never; }

// MQTT does not acknowledge DISCONNECT. The evidence is that a healthy node closed the connection.
bool disconnect_was_read(const facts& f, const connection& c) {
  return c.disconnect != never && c.closed_by_broker && c.end < next_attempt(c) &&
         !is_disturbed(f, c, f.ms(c.disconnect), f.ms(c.end) + reaction_ms);
}

uint64_t earliest_will_ms(const facts& f, const connection& c) {
  const moment left = std::min({c.disconnect, c.end, next_attempt(c)});
  const bool is_exact =
      (left != c.end || !c.closed_by_broker) && !is_disturbed(f, c, f.ms(c.served), f.ms(left));
  return f.ms(is_exact ? left : c.served) + uint64_t{c.will_delay_s} * 1000;
}

// Why the will must not be published at all; empty if it may be.
std::string_view will_forbidden(const facts& f, const connection& c) {
  if (!c.accepted()) return {};
  if (c.end == never && !c.next) return "the connection stayed open";
  if (disconnect_was_read(f, c)) return "the client had sent DISCONNECT";  // [MQTT-3.14.4-3]
  for (const connection* i = c.next; i && !i->clean; i = i->next)
    if (c.will_delay_s > 0 && i->accepted() &&
        f.ms(i->connack) + clock_error_ms < earliest_will_ms(f, c))
      return "the client was back within the will delay";  // [MQTT-3.1.3-9]
  return {};
}

std::string_view will_premature(const facts& f, const connection& c) {
  const moment at = c.will->first_delivered;
  if (at < c.served) return "the connection was served afterwards";
  const bool is_delayed = c.will_delay_s > 0 && c.session_ends > at;
  if (is_delayed && c.accepted() && f.ms(at) + clock_error_ms < earliest_will_ms(f, c))
    return "the will delay had not passed";
  return {};
}

void check_will(const facts& f, const connection& c, verdict& out) {
  const message& will = *c.will;
  std::string_view why = will_forbidden(f, c);
  const bool is_due = will_is_due(f, c);
  ++out.counts[is_due ? "wills_due" : why.empty() ? "wills_undecided" : "wills_forbidden"];
  if (will.first_delivered != never) {
    if (why.empty()) why = will_premature(f, c);
    if (!why.empty())
      out.breaches.push_back({violation::false_will,
                              absl::StrCat("the will of ", c.name, " came at ",
                                           f.ms(will.first_delivered), ", but ", std::string(why)),
                              &will, nullptr, nullptr, will.first_delivered});
  }
  // A will that one subscriber has got was published, so it is owed to all.
  if (!is_due && will.first_delivered == never) return;
  for (const auto& [id, watcher] : f.clients)
    if (is_owed(watcher, will, never) && !watcher.arrived.contains(&will))
      out.breaches.push_back(
          {violation::missing_will,
           absl::StrCat("the will of ", c.name, " at ", c.node, ", which ended at ", f.ms(c.end),
                        ", never reached ", id),
           &will, &watcher});
}

}  // namespace

// A broker that fails may defer a will (3.1.2.5), and drops it if the client returns meanwhile.
bool will_is_due(const facts& f, const connection& c) {
  if (!c.accepted() || c.end == never || c.disconnect != never) return false;
  const uint64_t due_ms = f.ms(c.end) + uint64_t{c.will_delay_s} * 1000;
  if (!c.next) return c.will_delay_s == 0 || due_ms + reaction_ms <= f.ms(never);
  if (is_disturbed(f, c, f.ms(c.served), f.ms(c.superseded) + reaction_ms)) return false;
  return c.will_delay_s == 0 || due_ms + reaction_ms <= f.ms(c.next->connect);
}

void check_sessions(const facts& f, verdict& out) {
  for (const auto& [id, c] : f.clients) {
    check_presence(f, c, out);
    for (const connection& i : c.connections) {
      if (i.end != never || i.superseded != never) continue;  // the latter is an overlap
      for (const auto& [request, sent] : i.waiting)
        out.breaches.push_back(
            {violation::unanswered,
             absl::StrCat(i.name, " at ", i.node, " sent ", request, " at ", f.ms(sent)), nullptr,
             &c, &i, sent});
    }
  }
  check_overlaps(f, out);
}

void check_wills(const facts& f, verdict& out) {
  for (const message& m : f.messages)
    if (m.is_will) check_will(f, *m.from, out);
}

}  // namespace dunlin::history
