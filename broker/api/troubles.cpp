#include "broker/api/troubles.hpp"

#include <string>

namespace dunlin::api {
namespace {

void add(Troubles& to, const std::string& subject, const std::string& what,
         const std::string& hint) {
  Trouble& t = *to.add_troubles();
  t.set_subject(subject);
  t.set_what(what);
  t.set_hint(hint);
}

void look_at(const Node& n, Troubles& to) {
  for (const std::string& r : n.reasons())
    if (!r.starts_with("overloaded"))  // reported below
      add(to, "node", "the node is not ready: " + r, "");
  if (n.store_refuses())
    add(to, "node", "the disk is full or fails: the node refuses messages that it has to store",
        "free some space on the volume of node.data_dir, and see the log");
  if (n.configuration_refused())
    add(to, "node", "the last reload was refused: the node runs with the former configuration",
        "`dunlin check` names the faults; mend them before the node starts again");
  if (n.login_service_fails())
    add(to, "node", "the login service (access.http) fails: new clients cannot connect",
        "see login_service_failed in the log");
  const auto& o = n.overload();
  if (!o.state().empty() && o.state() != "normal")
    add(to, "node", "the node is overloaded (" + o.state() + ", because of: " + o.cause() + ")",
        o.cause() == "memory" ? "look for clients with long queues, or give the node more memory"
                              : "move clients to other nodes, or give the node more cores");
}

void look_at(const Rule& r, Troubles& to) {
  if (const auto n = static_cast<uint64_t>(r.dead_letters_kept()))
    add(to, "rule " + r.id(), "rule " + r.id() + " has dead letters: " + std::to_string(n),
        "its page in the console shows why, and tries them again or deletes them");
  if (r.state() == "running" || r.state() == "paused" || r.state() == "standby") return;
  const std::string why = r.last_error().empty() ? "" : ": " + r.last_error();
  add(to, "rule " + r.id(), "rule " + r.id() + " is " + r.state() + why, "");
}

void look_at(const Cluster& c, Troubles& to) {
  if (c.others().empty() && !c.absent_seeds().empty())
    add(to, "cluster", "this node is alone: no other one answers", "see `dunlin cluster status`");
  for (const auto& n : c.others())
    if (n.standing() != "left" && (n.standing() != "alive" || !n.reachable()))
      add(to, "node " + n.name(),
          "node " + n.name() +
              (n.standing() == "alive" ? " cannot be reached" : " is " + n.standing()),
          "see `dunlin cluster status`");
  for (const auto& n : c.others())
    if (n.other_roles())
      add(to, "node " + n.name(), "node " + n.name() + " has other roles than this one",
          "give all nodes the same access.roles, and reload them");
}

}  // namespace

Troubles find_troubles(const Node& node, const Rules& rules, const Cluster* cluster) {
  Troubles all;
  look_at(node, all);
  for (const auto& r : rules.rules()) look_at(r, all);
  if (cluster != nullptr) look_at(*cluster, all);
  return all;
}

}  // namespace dunlin::api
