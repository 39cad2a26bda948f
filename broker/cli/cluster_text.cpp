#include "broker/cli/cluster_text.hpp"

#include <algorithm>
#include <vector>

#include "broker/cli/text.hpp"

namespace dunlin::commands {
namespace {

std::string directions(const api::PeerLink& l) {
  if (l.dialled() && l.accepted()) return "both ways";
  return l.dialled() ? "outgoing only" : l.accepted() ? "incoming only" : "none";
}

row row_of(const api::ClusterNode& n, double now_ms) {
  const bool lost = n.standing() == "alive" && !n.reachable();
  row r{printable(n.name()), printable(n.address()),
        (lost ? "unreachable, alive for "
              : (n.leaving() ? "leaving, " : "") + n.standing() + " for ") +
            duration(now_ms - n.since_ms())};
  if (!n.has_link()) {
    r.emplace_back("not known");
    return r;
  }
  const api::PeerLink& l = n.link();
  const std::string backlog = number(l.backlog_messages());
  r.push_back(directions(l));
  r.push_back(l.round_trip_ms() > 0 ? with_unit("%.1f", l.round_trip_ms(), "ms") : "-");
  r.push_back(l.backlog_bytes() > 0 ? backlog + " (" + bytes(l.backlog_bytes()) + ")" : backlog);
  r.push_back(bytes(l.bytes_sent()));
  r.push_back(bytes(l.bytes_received()));
  r.push_back(number(l.topics()));
  r.push_back(number(l.clients()));
  return r;
}

// A node that listens on all interfaces may know only its port, as ":7946".
bool lacks_host(const api::ClusterNode& self) { return self.address().starts_with(':'); }

// What the operator should look at; empty: nothing is wrong with the node.
std::string hint(const api::ClusterNode& n, const api::ClusterNode& self) {
  const std::string name = printable(n.name()), at = printable(n.address());
  const std::string here = lacks_host(self) ? "this node" : printable(self.address());
  if (n.standing() == "left") return {};
  if (n.standing() == "dead")
    return name + " is dead: start it again, or if it runs, check the network between " + at +
           " and " + here + ". If it has been replaced, run `dunlin cluster remove " + name + '`';
  if (n.standing() == "suspected")
    return name + " does not respond to any node; after 1.5 s it is declared dead";
  if (!n.reachable())
    return name +
           " is unreachable from this node but reachable from others: check the network between " +
           here + " and " + at;
  if (!n.has_link())
    return "this node did not report in time the state of its link to " + name +
           ": see `overload` of GET /api/v1/node";
  if (!n.link().dialled())
    return "this node cannot connect to " + name + ": check that " + at +
           " is its address (cluster.advertise) and that no firewall blocks it";
  if (!n.link().accepted() && lacks_host(self))
    return name + " cannot connect to this node: check that no firewall blocks port " +
           printable(self.address().substr(1)) + ", or set cluster.advertise";
  if (!n.link().accepted())
    return name + " cannot connect to this node: check that " + printable(self.address()) +
           " is the address of this node (cluster.advertise) and that no firewall blocks it";
  if (!n.link().in_step())
    return name + " and this node disagree about subscriptions; " + name + " is resending its own";
  if (n.lacks_rules())
    return name + " runs version 0.8 or earlier, which is not supported here: upgrade it to 0.9";
  if (n.lacks_grants())
    return name + " ignores the grants and denials of external users: set access.external_grants";
  if (n.other_roles())
    return name +
           " has different roles, so a client's permissions depend on where it connects: give all "
           "nodes the same access.roles and product.device_role, and reload them";
  if (n.other_rules())
    return name +
           " has different rules, so what a backend gets depends on where a client connects: give "
           "all nodes the same rules, and reload them";
  if (n.other_groups())
    return name + " has different groups: give all nodes the same topics.shared_groups";
  return {};
}

}  // namespace

std::string cluster_text(const api::Cluster& c) {
  const std::string address = (lacks_host(c.self()) ? "*" : "") + printable(c.self().address());
  std::vector<row> rows{{printable(c.self().name()), address,
                         "this node, for " + duration(c.now_ms() - c.self().started_ms())}};
  std::string hints;
  for (const auto& n : c.others()) {
    rows.push_back(row_of(n, c.now_ms()));
    if (const std::string h = hint(n, c.self()); !h.empty()) hints += "Hint: " + h + '\n';
  }
  for (const auto& r : c.refusals())
    hints += "Hint: the node at " + printable(r.address()) +
             " does not accept this one: " + printable(r.why()) + ". Correct the configuration\n";
  for (const auto& n : c.unlinked())
    hints += "Hint: " + printable(n.name()) +
             " uses the database, but has no link to this node: check that " +
             printable(n.address()) +
             " is its address (cluster.advertise) and that no firewall blocks it\n";
  const bool alone =
      std::none_of(c.others().begin(), c.others().end(),
                   [](const api::ClusterNode& n) { return n.standing() == "alive"; });
  if (alone)
    for (const auto& seed : c.absent_seeds())
      hints += "Hint: this node is alone, and no node responds at " + printable(seed) +
               ": start that node, or correct cluster.seeds of this one\n";
  std::sort(rows.begin(), rows.end());
  rows.insert(rows.begin(), {"node", "address", "standing", "link", "round trip", "backlog", "sent",
                             "received", "topics", "clients"});
  return table(rows) + hints;
}

}  // namespace dunlin::commands
