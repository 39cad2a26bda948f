// The node as a whole: health, metrics, facts, measured topics, reload.
#include <algorithm>
#include <atomic>

#include "base/version.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/api/describe.hpp"
#include "broker/api/gather.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/api/share_directory.hpp"
#include "broker/operate/metrics/queue_metrics.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

namespace {

response health(const std::vector<std::string>& reasons, const char* good, const char* bad) {
  Health h;
  for (const auto& reason : reasons) h.add_reasons(clean(reason));
  h.set_status(reasons.empty() ? good : bad);
  return json_response(h, reasons.empty() ? 200 : 503);
}

double threshold(uint64_t n) { return n == ~0ull ? 0 : static_cast<double>(n); }

void fill(const guard::load_facts& from, Overload& to) {
  to.set_state(to_string(from.state.level));
  to.set_cause(to_string(from.state.cause));
  to.set_memory_bytes(static_cast<double>(from.memory_bytes));
  to.set_memory_high_bytes(threshold(from.memory_high_bytes));
  to.set_memory_critical_bytes(threshold(from.memory_critical_bytes));
  to.set_reactor_lag_ms(static_cast<double>(from.lag_ms));
  to.set_reactor_lag_max_ms(static_cast<double>(from.lag_max_ms));
}

void fill(const operate::database_facts& from, Database& to) {
  to.set_lease(from.lease);
  to.set_error(clean(from.error));
  to.set_heartbeat_ms(from.heartbeat_ms);
  if (from.heartbeat_age_ms) to.set_heartbeat_age_ms(static_cast<double>(*from.heartbeat_age_ms));
  if (from.synchronous_standby) to.set_synchronous_standby(*from.synchronous_standby);
  for (const std::string& setting : from.unsafe_settings) to.add_unsafe_settings(setting);
  for (const auto& [name, error] : from.failed_sessions) {
    FailedSession& failed = *to.add_failed_sessions();
    failed.set_name(name);
    failed.set_error(error);
  }
  to.set_oldest_snapshot_s(static_cast<double>(from.oldest_snapshot_s));
  to.set_oldest_snapshot_transactions(static_cast<double>(from.oldest_snapshot_transactions));
  to.set_queued_bytes(static_cast<double>(from.queued_bytes));
  to.set_bytes_max(static_cast<double>(from.bytes_max));
  to.set_counted_ms(static_cast<double>(from.totals.counted_ms));
  to.set_offline_sessions(static_cast<double>(from.totals.offline_sessions));
  to.set_offline_subscriptions(static_cast<double>(from.totals.offline_subscriptions));
  to.set_queued_messages(static_cast<double>(from.totals.queued_messages));
  to.set_delayed_messages(static_cast<double>(from.totals.delayed_messages));
}

}  // namespace

Node describe_node(const node_provider& p) {
  const auto facts = p.node();
  Node n;
  n.set_name(clean(facts.name));
  n.set_version(std::string(version));
  n.set_uptime_s(facts.uptime_s);
  n.set_connections(static_cast<double>(facts.connections));
  n.set_sessions(static_cast<double>(facts.sessions));
  n.set_subscriptions(static_cast<double>(facts.subscriptions));
  n.set_retained_messages(static_cast<double>(facts.retained_messages));
  n.set_reactors(facts.reactors);
  n.set_roles(std::string(facts.roles));
  n.set_store_refuses(facts.store_refuses);
  n.set_configuration_refused(facts.configuration_refused);
  n.set_login_service_fails(facts.login_service_fails);
  n.set_jwt_keys(std::string(catalog::state_of_jwt_keys()));
  const history::rates rates = p.last_hour->last_rates();
  n.set_messages_in(rates.received);
  n.set_messages_out(rates.sent);
  if (p.load) fill(p.load->facts(), *n.mutable_overload());
  if (p.database) fill(p.database(), *n.mutable_database());
  const auto reasons = p.not_ready();
  n.set_state(reasons.empty() ? "ready" : "not ready");
  for (const std::string& r : reasons) n.add_reasons(clean(r));
  return n;
}

namespace {

void fill(const operate::change& from, Change& to) {
  to.set_key(clean(from.key));
  to.set_from(clean(from.from));
  to.set_to(clean(from.to));
  to.set_in_force(operate::to_string(from.when));
}

response reload_response(const operate::reload_outcome& o) {
  if (!o.faults.empty()) {
    Faults f;
    f.set_error("the configuration is invalid; nothing was changed");
    f.set_hint("fix the listed errors and reload again");
    for (const auto& line : o.faults) f.add_faults(clean(line));
    return json_response(f, 422);
  }
  Reloaded r;
  r.set_file(clean(o.file));
  for (const auto& c : o.changed) fill(c, *r.add_changed());
  for (const auto& c : o.needs_restart) fill(c, *r.add_needs_restart());
  for (const auto& w : o.warnings) r.add_warnings(clean(w));
  return json_response(r);
}

// The metrics of the queue inside the node, if there is one. While its disk hangs there are none.
void queue_metrics(const node_provider& p, const std::function<void(std::string)>& done) {
  if (!p.queue) return done("");
  const auto answered = std::make_shared<std::atomic<bool>>(false);
  p.queue->describe([done, answered](const std::vector<rules::topic_status>& queues) {
    if (!answered->exchange(true)) done(metrics::render(queues));
  });
  p.after(std::chrono::seconds(1), [done, answered] {
    if (!answered->exchange(true)) done("");
  });
}

void show_topics(const node_provider& p, const request&, const respond& done) {
  Topics out;
  for (const auto& t : p.topics()) {
    Topic& to = *out.add_topics();
    to.set_filter(clean(t.filter));
    to.set_messages_in(static_cast<double>(t.in));
    to.set_bytes_in(static_cast<double>(t.in_bytes));
    to.set_messages_out(static_cast<double>(t.out));
    to.set_bytes_out(static_cast<double>(t.out_bytes));
    to.set_dropped(static_cast<double>(t.dropped));
  }
  done(json_response(out));
}

void add_to_totals(const std::string& name, const Node& n, ClusterTotals& to) {
  to.set_nodes(to.nodes() + 1);
  to.set_connections(to.connections() + n.connections());
  to.set_sessions(to.sessions() + n.sessions());
  to.set_subscriptions(to.subscriptions() + n.subscriptions());
  to.set_memory_bytes(to.memory_bytes() + n.overload().memory_bytes());
  NodeLoad& load = *to.add_members();
  load.set_name(name);
  load.set_version(n.version());
  load.set_uptime_s(n.uptime_s());
  *load.mutable_reasons() = n.reasons();
  load.set_connections(n.connections());
  load.set_memory_bytes(n.overload().memory_bytes());
}

void add_to_totals(const std::string& name, const History& h, ClusterTotals& to) {
  if (h.samples().empty()) return;
  const Sample& last = *h.samples().rbegin();
  to.set_messages_in(to.messages_in() + last.messages_in());
  to.set_messages_out(to.messages_out() + last.messages_out());
  for (NodeLoad& load : *to.mutable_members()) {
    if (load.name() != name) continue;
    load.set_messages_in(last.messages_in());
    load.set_messages_out(last.messages_out());
    if (last.has_cpu_cores()) load.set_cpu_cores(last.cpu_cores());
  }
}

template <class Response>
void add_others_to_totals(const gathered<Response>& others, ClusterTotals& to) {
  for (const auto& [node, there] : others.responses) add_to_totals(node, there, to);
  for (const std::string& node : others.not_heard)
    if (std::ranges::find(to.not_heard(), node) == to.not_heard().end()) to.add_not_heard(node);
}

void show_node(const std::shared_ptr<const node_provider>& p, const request& r,
               const respond& done) {
  const auto out = std::make_shared<Node>(describe_node(*p));
  if (!r.is_true("cluster") || !p->cluster) return done(json_response(*out));

  add_to_totals(out->name(), *out, *out->mutable_cluster());
  add_to_totals(out->name(), p->last_hour->show(1), *out->mutable_cluster());
  const request status{.method = "GET", .path = "/api/v1/node"};
  const request last_sample{.method = "GET", .path = "/api/v1/history", .query = {{"max", "1"}}};
  gather<Node>(p, status, done, [=](const gathered<Node>& nodes) {
    add_others_to_totals(nodes, *out->mutable_cluster());
    gather<History>(p, last_sample, done, [out, done](const gathered<History>& histories) {
      add_others_to_totals(histories, *out->mutable_cluster());
      done(json_response(*out));
    });
  });
}

void show_liveness(const node_provider& p, const request&, const respond& done) {
  done(health(p.faults(), "ok", "faulty"));
}

void show_readiness(const node_provider& p, const request&, const respond& done) {
  done(health(p.not_ready(), "ready", "not ready"));
}

// The parts are read side by side, because each may wait for a timeout.
void show_metrics(const std::shared_ptr<const node_provider>& p, const request&,
                  const respond& done) {
  struct parts {
    std::string node, shares;
    std::atomic<int> missing{2};
  };
  const auto all = std::make_shared<parts>();
  const auto add = [all, done](std::string parts::*part, std::string text) {
    (*all).*part = std::move(text);
    if (--all->missing == 0)
      done({200, "text/plain; version=0.0.4; charset=utf-8", all->node + all->shares});
  };
  share_metrics(p, [p, add](std::string text) {
    if (p->find_backlogs || p->queue) text += backlog_metrics(p->backlogs->show());
    add(&parts::shares, std::move(text));
  });
  p->rule_statuses([p, add](const std::vector<rules::rule_status>& rules) {
    const auto answer = [p, add, rules](const std::optional<operate::cluster_facts>& cluster) {
      queue_metrics(*p, [add, text = p->metrics(rules, cluster)](const std::string& queues) {
        add(&parts::node, text + queues);
      });
    };
    if (!p->cluster) return answer({});
    p->cluster(answer);
  });
}

void reload_node(const node_provider& p, const request&, const respond& done) {
  p.reload([done](const operate::reload_outcome& o) { done(reload_response(o)); });
}

void drain_node(const node_provider& p, const request&, const respond& done) {
  p.drain();
  Health h;
  h.set_status("draining");
  done(json_response(h, 202));
}

}  // namespace

void add_health(router& r, const std::shared_ptr<const node_provider>& p) {
  r.add("GET", "/healthz", right::none, with(p, show_liveness))
      .describe<Health>("Liveness check.")
      .fails_with<Health>(503, "the node is faulty");
  r.add("GET", "/readyz", right::none, with(p, show_readiness))
      .describe<Health>("Readiness check: whether the node accepts clients.")
      .fails_with<Health>(503, "the node is not ready");
  r.add("GET", "/metrics", right::none, with(p, show_metrics))
      .describe<void>("Metrics for Prometheus.");
}

void add_node(router& r, const std::shared_ptr<const node_provider>& p) {
  r.add("GET", "/api/v1/node", right::read, with(p, show_node))
      .describe<Node>("The node's status; with cluster=true also the cluster's totals.")
      .query({param::whole_cluster()});
  r.add("GET", "/api/v1/topics", right::read, with(p, show_topics))
      .describe<Topics>("The counters of topics.metrics.");
  r.add("POST", "/api/v1/reload", right::operate, with(p, reload_node))
      .describe<Reloaded>("Reloads the configuration.")
      .fails_with<Faults>(422, "the configuration is invalid");
  r.add("POST", "/api/v1/drain", right::operate, with(p, drain_node))
      .describe<Health>("Drains the node and shuts it down.", {202});
}

}  // namespace dunlin::api
