// The nodes of the cluster, as this one sees them.
#include <algorithm>

#include "broker/api/describe.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/api/rule_provider.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

namespace {

void fill(const operate::peer_facts& from, PeerLink& to) {
  to.set_dialled(from.dialled);
  to.set_accepted(from.accepted);
  to.set_round_trip_ms(from.round_trip_ms);
  to.set_backlog_messages(static_cast<double>(from.backlog_messages));
  to.set_backlog_bytes(static_cast<double>(from.backlog_bytes));
  to.set_bytes_sent(static_cast<double>(from.bytes_sent));
  to.set_bytes_received(static_cast<double>(from.bytes_received));
  to.set_topics(static_cast<double>(from.topics));
  to.set_clients(static_cast<double>(from.clients));
  to.set_in_step(from.in_step);
}

void fill(const operate::member_facts& from, ClusterNode& to) {
  to.set_name(clean(from.name));
  to.set_address(clean(from.address));
  to.set_started_ms(static_cast<double>(from.started_ms));
  to.set_standing(from.standing);
  to.set_leaving(from.leaving);
  to.set_since_ms(static_cast<double>(from.since_ms));
  to.set_reachable(from.reachable);
  to.set_other_roles(from.other_roles);
  to.set_other_rules(from.other_rules);
  to.set_other_groups(from.other_groups);
  to.set_lacks_rules(from.is_too_old);
  to.set_lacks_grants(from.lacks_grants);
  if (from.link) fill(*from.link, *to.mutable_link());
}

}  // namespace

Cluster describe_cluster(const operate::cluster_facts& f, int64_t now_ms) {
  Cluster c;
  c.set_name(clean(f.name));
  c.set_now_ms(static_cast<double>(now_ms));
  fill(f.self, *c.mutable_self());
  for (const auto& m : f.others) fill(m, *c.add_others());
  for (const auto& m : f.unlinked) {
    ClusterNode& n = *c.add_unlinked();
    n.set_name(clean(m.name));
    n.set_address(clean(m.address));
  }
  for (const auto& a : f.absent_seeds) c.add_absent_seeds(clean(a));
  for (const auto& r : f.refusals) {
    auto& refusal = *c.add_refusals();
    refusal.set_address(clean(r.address));
    refusal.set_why(clean(r.why));
  }
  return c;
}

namespace {

failure alone() {
  return error_response(404, "this node is not part of a cluster",
                        "its configuration has no `cluster`");
}

// Gives all that would be lost if this node went for good now.
task<Health> empty_this_node(provider& p, operate::cluster_facts f) {
  const auto stays = [](const auto& m) { return m.standing == "alive" && !m.leaving; };
  if (std::ranges::none_of(f.others, stays))
    co_return error_response(409, "no other live node can take over its sessions",
                             "start another node; one that is leaving does not count");
  Health left;
  if (const auto sessions = static_cast<int64_t>(p.status().sessions()); !p.empty_node())
    left.add_reasons(sessions ? std::to_string(sessions) + " sessions"
                              : "the final steps of the drain");
  for (const auto& m : f.others)
    if (!m.link || m.link->backlog_messages > 0)
      left.add_reasons("messages for node " + clean(m.name) + " (" + m.standing + ")");
  const std::vector<rules::rule_status> all = co_await p.rules->statuses();
  for (const auto& r : all)
    if (r.type != "inbound" && r.lag > 0)
      left.add_reasons(std::to_string(r.lag) + " messages of rule " + clean(r.id));
  left.set_status(left.reasons().empty() ? "empty" : "draining");
  co_return left;
}

task<Health> empty_node(provider& p, request r) {
  if (!p.cluster) co_return alone();
  const operate::cluster_facts f = co_await p.cluster->facts();
  const std::string& name = r.parameters.at("name");
  if (name == f.self.name) co_return co_await empty_this_node(p, f);
  if (std::ranges::count(f.others, name, &operate::member_facts::name) == 0)
    co_return error_response(404, "no node has the name \"" + clean(name) + '"',
                             "see `dunlin cluster status`");
  co_return failure(co_await p.cluster->ask(name, r));
}

task<Cluster> show_cluster(provider& p, request) {
  if (!p.cluster) co_return alone();
  const operate::cluster_facts f = co_await p.cluster->facts();
  co_return describe_cluster(f, p.now_ms());
}

task<Done> remove_node(provider& p, request r) {
  if (!p.cluster) co_return alone();
  const std::string& name = r.parameters.at("name");
  const bool is_removed = co_await p.cluster->remove(name);
  if (!is_removed)
    co_return error_response(409, "no dead node has the name \"" + clean(name) + '"',
                             "for a running node, empty it first and then stop it");
  co_return counted(1);
}

}  // namespace

void add_cluster(router& r, provider& p) {
  r.add("GET", "/api/v1/cluster", right::read, with(p, show_cluster))
      .describe("The nodes of the cluster.");
  r.add("POST", "/api/v1/cluster/nodes/{name}/empty", right::operate, with(p, empty_node))
      .describe("Migrates all of a node's sessions and data to the other nodes.");
  r.add("DELETE", "/api/v1/cluster/nodes/{name}", right::operate, with(p, remove_node))
      .describe("Removes a dead node from the cluster.");
}

}  // namespace dunlin::api
