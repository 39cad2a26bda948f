// The node as a whole: health, metrics, facts, measured topics, reload.
#include <algorithm>

#include "base/version.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/api/describe.hpp"
#include "broker/api/gather.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/api/rule_provider.hpp"
#include "broker/api/share_directory.hpp"
#include "broker/operate/metrics/queue_metrics.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

namespace {

result<Health> health(const std::vector<std::string>& reasons, const char* good, const char* bad) {
  Health h;
  for (const auto& reason : reasons) h.add_reasons(clean(reason));
  h.set_status(reasons.empty() ? good : bad);
  if (!reasons.empty()) return failure(json_response(h, 503));
  return h;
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

}  // namespace

Node describe_node(const provider& p) {
  Node n = p.status();
  n.set_version(std::string(version));
  n.set_jwt_keys(std::string(catalog::state_of_jwt_keys()));
  const history::rates rates = p.last_hour.last_rates();
  n.set_messages_in(rates.received);
  n.set_messages_out(rates.sent);
  if (p.load) fill(p.load->facts(), *n.mutable_overload());
  if (p.database) *n.mutable_database() = p.database->status();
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

task<Reloaded> reload_node(provider& p, request) {
  const operate::reload_outcome o = co_await p.reload();
  if (!o.faults.empty()) {
    Faults f;
    f.set_error("the configuration is invalid; nothing was changed");
    f.set_hint("fix the listed errors and reload again");
    for (const auto& line : o.faults) f.add_faults(clean(line));
    co_return failure(json_response(f, 422));
  }
  Reloaded r;
  r.set_file(clean(o.file));
  for (const auto& c : o.changed) fill(c, *r.add_changed());
  for (const auto& c : o.needs_restart) fill(c, *r.add_needs_restart());
  for (const auto& w : o.warnings) r.add_warnings(clean(w));
  co_return r;
}

task<Topics> show_topics(provider& p, request) { co_return p.topic_counters(); }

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

task<Node> show_node(provider& p, request r) {
  Node out = describe_node(p);
  if (!r.is_true("cluster") || !p.cluster) co_return out;

  ClusterTotals& totals = *out.mutable_cluster();
  add_to_totals(out.name(), out, totals);
  add_to_totals(out.name(), p.last_hour.show(1), totals);
  const request status{.method = "GET", .path = "/api/v1/node"};
  const request last_sample{.method = "GET", .path = "/api/v1/history", .query = {{"max", "1"}}};
  add_others_to_totals(co_await gather<Node>(p, status), totals);
  add_others_to_totals(co_await gather<History>(p, last_sample), totals);
  co_return out;
}

task<Health> show_liveness(provider& p, request) { co_return health(p.faults(), "ok", "faulty"); }

task<Health> show_readiness(provider& p, request) {
  co_return health(p.not_ready(), "ready", "not ready");
}

task<std::string> node_metrics(provider& p) {
  const std::vector<rules::rule_status> rules = co_await p.rules->statuses();
  std::string text = p.metrics(rules, co_await cluster_if_known(p));
  if (!p.queue) co_return text;
  // While the disk of the queue hangs, it has no metrics.
  const auto queues =
      co_await attempt(with_timeout(p, std::chrono::seconds(1), describe_queues(p)));
  if (queues) text += metrics::render(*queues);
  co_return text;
}

// The parts are read side by side, because each may wait for a timeout.
task<response> show_metrics(provider& p, request) {
  std::vector<task<std::string>> parts;
  parts.push_back(share_metrics(p));
  parts.push_back(node_metrics(p));
  const std::vector<std::string> texts = co_await when_all(std::move(parts));
  std::string all = texts[1] + texts[0];
  if (p.queue || p.configuration()->values.store().sessions() != proto::Store::MEMORY)
    all += backlog_metrics(p.backlogs.show());
  co_return response{200, "text/plain; version=0.0.4; charset=utf-8", std::move(all)};
}

task<Health> drain_node(provider& p, request) {
  p.drain();
  Health h;
  h.set_status("draining");
  co_return h;
}

}  // namespace

void add_health(router& r, provider& p) {
  r.add("GET", "/healthz", right::none, with(p, show_liveness))
      .describe("Liveness check.")
      .fails_with<Health>(503, "the node is faulty");
  r.add("GET", "/readyz", right::none, with(p, show_readiness))
      .describe("Readiness check: whether the node accepts clients.")
      .fails_with<Health>(503, "the node is not ready");
  r.add("GET", "/metrics", right::none, with(p, show_metrics)).describe("Metrics for Prometheus.");
}

void add_node(router& r, provider& p) {
  r.add("GET", "/api/v1/node", right::read, with(p, show_node))
      .describe("The node's status; with cluster=true also the cluster's totals.")
      .query({param::whole_cluster()});
  r.add("GET", "/api/v1/topics", right::read, with(p, show_topics))
      .describe("The counters of topics.metrics.");
  r.add("POST", "/api/v1/reload", right::operate, with(p, reload_node))
      .describe("Reloads the configuration.")
      .fails_with<Faults>(422, "the configuration is invalid");
  r.add("POST", "/api/v1/drain", right::operate, with(p, drain_node))
      .describe("Drains the node and shuts it down.", {202});
}

}  // namespace dunlin::api
