// The nodes of the cluster, as this one sees them.
#include <algorithm>

#include "broker/api/describe.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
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

response alone() {
  return error_response(404, "this node is not part of a cluster",
                        "its configuration has no `cluster`");
}

// Answers with all that would be lost if this node went for good now.
void empty_this_node(const node_provider& p, const operate::cluster_facts& f, const respond& done) {
  const auto stays = [](const auto& m) { return m.standing == "alive" && !m.leaving; };
  if (std::ranges::none_of(f.others, stays))
    return done(error_response(409, "no other live node can take over its sessions",
                               "start another node; one that is leaving does not count"));
  Health left;
  if (const uint64_t sessions = p.node().sessions; !p.empty_node())
    left.add_reasons(sessions ? std::to_string(sessions) + " sessions"
                              : "the final steps of the drain");
  for (const auto& m : f.others)
    if (!m.link || m.link->backlog_messages > 0)
      left.add_reasons("messages for node " + clean(m.name) + " (" + m.standing + ")");
  p.rule_statuses([left, done](const std::vector<rules::rule_status>& all) mutable {
    for (const auto& r : all)
      if (r.type != "inbound" && r.lag > 0)
        left.add_reasons(std::to_string(r.lag) + " messages of rule " + clean(r.id));
    left.set_status(left.reasons().empty() ? "empty" : "draining");
    done(json_response(left));
  });
}

void empty_node(const std::shared_ptr<const node_provider>& p, const request& q,
                const respond& done) {
  if (!p->cluster) return done(alone());
  p->cluster([p, q, done](const std::optional<operate::cluster_facts>& f) {
    if (!f) return done(node_timeout());
    const std::string& name = q.parameters.at("name");
    if (name == f->self.name) return empty_this_node(*p, *f, done);
    if (std::ranges::none_of(f->others, [&](const auto& m) { return m.name == name; }))
      return done(error_response(404, "no node has the name \"" + clean(name) + '"',
                                 "see `dunlin cluster status`"));
    p->ask_node(name, q, done);
  });
}

void show_cluster(const std::shared_ptr<const node_provider>& p, const request&,
                  const respond& done) {
  if (!p->cluster) return done(alone());
  p->cluster([p, done](const std::optional<operate::cluster_facts>& f) {
    if (!f) return done(node_timeout());
    done(json_response(describe_cluster(*f, p->now_ms())));
  });
}

void remove_node(const node_provider& p, const request& r, const respond& done) {
  if (!p.remove_node) return done(alone());
  const std::string name = r.parameters.at("name");
  p.remove_node(name, [done, name](bool removed) {
    if (!removed)
      return done(error_response(409, "no dead node has the name \"" + clean(name) + '"',
                                 "for a running node, empty it first and then stop it"));
    done(count_response(1));
  });
}

}  // namespace

void add_cluster(router& r, const std::shared_ptr<const node_provider>& p) {
  r.add("GET", "/api/v1/cluster", right::read, with(p, show_cluster))
      .describe<Cluster>("The nodes of the cluster.");
  r.add("POST", "/api/v1/cluster/nodes/{name}/empty", right::operate, with(p, empty_node))
      .describe<Health>("Migrates all of a node's sessions and data to the other nodes.");
  r.add("DELETE", "/api/v1/cluster/nodes/{name}", right::operate, with(p, remove_node))
      .describe<Done>("Removes a dead node from the cluster.");
}

}  // namespace dunlin::api
