// The node as a whole: health, metrics, facts, measured topics, reload.
#include <atomic>

#include "base/version.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/api/cluster_totals.hpp"
#include "broker/api/describe.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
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
  n.set_reactors_in_use(facts.reactors);
  n.set_roles(std::string(facts.roles));
  n.set_store_refuses(facts.store_refuses);
  n.set_configuration_refused(facts.configuration_refused);
  n.set_login_service_fails(facts.login_service_fails);
  n.set_jwt_keys(std::string(catalog::state_of_jwt_keys()));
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

response told(const operate::reload_outcome& o) {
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

response show_topics(const node_provider& p) {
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
  return json_response(out);
}

}  // namespace

void add_health(router& r, const std::shared_ptr<const node_provider>& p) {
  r.add("GET", "/healthz", right::none,
        [p](const request&, respond done) { done(health(p->faults(), "ok", "faulty")); });
  r.add("GET", "/readyz", right::none,
        [p](const request&, respond done) { done(health(p->not_ready(), "ready", "not ready")); });
  r.add("GET", "/metrics", right::none, [p](const request&, respond done) {
    p->rule_statuses([p, done](std::vector<rules::rule_status> rules) {
      const auto answer = [p, done, rules](const std::optional<operate::cluster_facts>& cluster) {
        queue_metrics(*p, [done, text = p->metrics(rules, cluster)](const std::string& queues) {
          done({200, "text/plain; version=0.0.4; charset=utf-8", text + queues});
        });
      };
      if (!p->cluster) return answer({});
      p->cluster(answer);
    });
  });
}

void add_node(router& r, const std::shared_ptr<const node_provider>& p) {
  r.add("GET", "/api/v1/node", right::read, [p](const request& q, respond done) {
    const auto cluster = q.query.find("cluster");
    if (cluster == q.query.end() || cluster->second != "true")
      return done(json_response(describe_node(*p)));
    respond_with_totals(p, describe_node(*p), done);
  });
  r.add("GET", "/api/v1/topics", right::read,
        [p](const request&, respond done) { done(show_topics(*p)); });
  r.add("POST", "/api/v1/reload", right::operate, [p](const request&, respond done) {
    p->reload([done](const operate::reload_outcome& o) { done(told(o)); });
  });
  r.add("POST", "/api/v1/drain", right::operate, [p](const request&, respond done) {
    p->drain();
    Health h;
    h.set_status("draining");
    done(json_response(h, 202));
  });
}

}  // namespace dunlin::api
