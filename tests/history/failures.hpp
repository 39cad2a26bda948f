// Which failures could affect a client or a message. The exemptions are written in these terms,
// and exemptions.md defines them.
#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "tests/history/facts.hpp"

namespace dunlin::history {

// A failure includes the time in which the nodes find each other again.
constexpr uint64_t recovery_ms = 5000;
// What happened this shortly before a failure may not have reached the disk or the other nodes.
constexpr uint64_t in_flight_ms = 500;
// docs/operate/cluster-without-database.md, "Failure detection".
constexpr uint64_t eviction_ms = 60'000;

using node_set = std::set<std::string>;

struct period {
  uint64_t from_ms = 0, to_ms = 0;

  bool overlaps(period p) const { return from_ms <= p.to_ms && p.from_ms <= to_ms; }
};

bool is_crash(const fault& x);
bool is_network(const fault& x);
// A reset connection and a slow disk are no failures.
bool is_failure(const fault& x);
period extent(const fault& x);
// Whether it keeps one of `a` from reaching a different one of `b`.
bool separates(const fault& x, const node_set& a, const node_set& b);

template <class Condition>
bool any_failure(const facts& f, period p, Condition holds) {
  return std::ranges::any_of(
      f.faults, [&](const fault& x) { return is_failure(x) && extent(x).overlaps(p) && holds(x); });
}
bool are_separated(const facts& f, period p, const node_set& a, const node_set& b);
// The same, by a pause or the network.
bool is_unresponsive(const facts& f, period p, const node_set& a, const node_set& b);
// Whether a failure kept one of these nodes from reaching any other.
bool is_cut_off(const facts& f, period p, const node_set& nodes);
// Whether the process of one of these nodes ended within the period.
bool crashed(const facts& f, period p, const node_set& nodes);
// Whether the node crashed before it had to have stored or passed on what happened at `ms`.
bool crashed_just_after(const facts& f, uint64_t ms, const std::string& node);
// The period, extended by the failures that overlap it or each other.
period with_failures(const facts& f, period p);

node_set all_nodes(const facts& f);
// The nodes that the client was on or tried in that period.
node_set nodes_of(const facts& f, const client& c, period p);
// The same, and those that may still hold an older session of it.
node_set holders_of(const facts& f, const client& c, period p);
// Whether a failure kept the node of this connection from taking over the client's session.
bool is_failed_takeover(const facts& f, const connection& c);
// Whether the client may have had two sessions in that period, after such a takeover.
bool had_two_sessions(const facts& f, const client& c, period p);

}  // namespace dunlin::history
