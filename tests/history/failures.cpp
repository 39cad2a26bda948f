#include "tests/history/failures.hpp"

namespace dunlin::history {
namespace {

// The subject of a partition or a cut can be "n1+n2".
bool names(const fault& x, const std::string& node) {
  return ("+" + x.node + "+").find("+" + node + "+") != std::string::npos;
}

period handshake(const facts& f, const connection& c) {
  return {f.ms(c.connect), f.ms(std::min(c.connack, c.end))};
}

}  // namespace

bool is_crash(const fault& x) { return x.kind == "kill"; }
bool is_network(const fault& x) { return x.kind == "partition" || x.kind == "cut"; }
bool is_failure(const fault& x) { return is_crash(x) || is_network(x) || x.kind == "pause"; }

period extent(const fault& x) {
  return {x.begin_ms - std::min(x.begin_ms, in_flight_ms), x.end_ms + recovery_ms};
}

bool separates(const fault& x, const node_set& a, const node_set& b) {
  for (const std::string& from : a)
    for (const std::string& to : b) {
      const int named = names(x, from) + names(x, to);
      if (from != to && named == (x.kind == "cut" ? 2 : 1)) return true;
    }
  return false;
}

bool are_separated(const facts& f, period p, const node_set& a, const node_set& b) {
  return any_failure(f, p, [&](const fault& x) { return separates(x, a, b); });
}

node_set all_nodes(const facts& f) {
  node_set all;
  for (const auto& [id, c] : f.clients)
    for (const connection& i : c.connections) all.insert(i.node);
  return all;
}

bool is_cut_off(const facts& f, period p, const node_set& nodes) {
  return are_separated(f, p, nodes, all_nodes(f));
}

bool is_unresponsive(const facts& f, period p, const node_set& a, const node_set& b) {
  return any_failure(f, p, [&](const fault& x) { return !is_crash(x) && separates(x, a, b); });
}

bool crashed(const facts& f, period p, const node_set& nodes) {
  return any_failure(f, p, [&](const fault& x) {
    return is_crash(x) && nodes.contains(x.node) && p.overlaps({x.begin_ms, x.begin_ms});
  });
}

bool crashed_just_after(const facts& f, uint64_t ms, const std::string& node) {
  constexpr uint64_t reading_ms = 100;  // a client can read a packet after its node has crashed
  period p{ms - std::min(ms, reading_ms), ms + in_flight_ms};
  for (const fault& x : f.faults)
    if (x.kind == "slow_disk" && x.node == node && p.overlaps({x.begin_ms, x.end_ms}))
      p.to_ms = std::max(p.to_ms, x.end_ms + reading_ms);
  return crashed(f, p, {node});
}

period with_failures(const facts& f, period p) {
  const auto extends = [&p](const fault& x) {
    const period old = p, e = extent(x);
    p = {std::min(p.from_ms, e.from_ms), std::max(p.to_ms, e.to_ms)};
    return p.from_ms != old.from_ms || p.to_ms != old.to_ms;
  };
  while (any_failure(f, p, extends)) continue;
  return p;
}

node_set nodes_of(const facts& f, const client& c, period p) {
  node_set nodes;
  for (const connection& i : c.connections) {
    if (f.ms(i.connect) > p.to_ms) break;
    if (i.accepted() && f.ms(i.connack) + in_flight_ms < p.from_ms) nodes.clear();
    nodes.insert(i.node);
  }
  return nodes;
}

node_set holders_of(const facts& f, const client& c, period p) {
  return nodes_of(f, c, {with_failures(f, p).from_ms, p.to_ms});
}

bool is_failed_takeover(const facts& f, const connection& c) {
  const period p = handshake(f, c);
  return are_separated(f, p, {c.node}, holders_of(f, *c.owner, p));
}

bool had_two_sessions(const facts& f, const client& c, period p) {
  const period since{with_failures(f, p).from_ms, p.to_ms};
  return std::ranges::any_of(c.connections, [&](const connection& i) {
    return handshake(f, i).overlaps(since) && is_failed_takeover(f, i);
  });
}

}  // namespace dunlin::history
