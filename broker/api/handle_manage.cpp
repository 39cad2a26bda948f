// For the people who run the node: what is wrong, the last hour, and what is configured.
#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>

#include <algorithm>

#include "broker/api/describe.hpp"
#include "broker/api/gather.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/api/rule_provider.hpp"
#include "broker/api/troubles.hpp"
#include "broker/commands/service.hpp"
#include "broker/config/connectors.hpp"
#include "broker/config/show.hpp"
#include "broker/operate/metrics/amqp_dead_letters.hpp"
#include "runtime/rule_refusals.hpp"
#include "storage/open_writes.hpp"

namespace dunlin::api {

namespace {

task<Troubles> own_troubles(provider& p) {
  const Rules rules = describe_rules(co_await p.rules->statuses());
  const std::optional<operate::cluster_facts> facts = co_await cluster_if_known(p);
  Cluster cluster;
  if (facts) cluster = describe_cluster(*facts, p.now_ms());
  Troubles own = find_troubles(describe_node(p), rules, facts ? &cluster : nullptr);
  for (const Rule& rule : rules.rules())
    add_refusal_troubles(rule.id(), metrics::refusal_cause_of(rule.id()), own);
  add_disk_troubles(storage::open_write::oldest(), own);
  add_wait_troubles(metrics::wait_gauge::totals().lasting, own);
  add_backlog_troubles(p.backlogs.show(), own);
  const provider::session_count offline = p.offline_sessions();
  add_session_troubles(offline.count, offline.most, own);
  add_recent_troubles(own);
  if (metrics::has_recent_amqp_dead_letters()) add_amqp_dead_letters(own);
  if (metrics::has_recent_amqp_repeated_returns()) add_amqp_repeated_returns(own);
  if (p.commands)
    add_command_troubles(p.commands->last_totals().bytes,
                         p.configuration()->values.commands().bytes_max(), own);
  co_return own;
}

task<Troubles> list_troubles(provider& p, request r) {
  Troubles all = co_await own_troubles(p);
  for (Trouble& t : *all.mutable_troubles()) t.add_nodes(clean(p.name()));
  const gathered<Troubles> others = co_await gather<Troubles>(p, r);
  for (const auto& [node, there] : others.responses) add_troubles_of(node, there, all);
  for (const std::string& node : others.missing()) add_silent_node(node, all);
  co_return all;
}

Listeners own_listeners(const provider& p) {
  const auto in_force = p.configuration();
  Listeners out;
  for (const auto& l : p.listeners()) {
    Listener& to = *out.add_listeners();
    to.set_name(clean(l.name));
    to.set_transport(l.transport);
    to.set_connections(static_cast<double>(l.open));
    to.set_certificate_expires_ms(static_cast<double>(l.certificate_expires_s) * 1000);
    for (const auto& configured : in_force->values.listeners()) {
      if (configured.name() != l.name) continue;
      to.set_address(clean(configured.address()));
      if (to.transport().starts_with("websocket")) to.set_path(clean(configured.path()));
    }
    if (to.address().empty()) to.set_address(clean(in_force->values.cluster().listen()));
  }
  return out;
}

task<Listeners> list_listeners(provider& p, request r) {
  Listeners all = own_listeners(p);
  if (!r.is_true("cluster")) co_return all;
  for (Listener& l : *all.mutable_listeners()) l.set_node(clean(p.name()));
  const gathered<Listeners> others = co_await gather<Listeners>(p, r);
  for (const auto& [node, there] : others.responses)
    for (const Listener& l : there.listeners()) (*all.add_listeners() = l).set_node(node);
  for (const std::string& node : others.missing()) all.add_not_heard(node);
  co_return all;
}

task<History> show_last_hour(provider& p, request r) {
  const bool of_cluster = r.is_true("cluster") && p.cluster && !r.from_node;
  const size_t most = r.number("max");
  if (!of_cluster) co_return p.last_hour.show(most);
  const gathered<History> others = co_await gather<History>(p, r);
  std::vector<History> nodes{p.last_hour.show(most)};
  for (const auto& [node, there] : others.responses) nodes.push_back(there);
  History all = sum_histories(nodes, most);
  for (const std::string& node : others.missing()) all.add_not_heard(node);
  co_return all;
}

task<Connectors> list_connectors(provider& p, request) {
  const auto in_force = p.configuration();
  Connectors out;
  const auto add_one = [&out](const std::string& name, const char* type,
                              const std::string& servers) {
    ConnectorSummary& to = *out.add_connectors();
    to.set_name(clean(name));
    to.set_kind(type);
    to.set_servers(clean(servers));
  };
  const auto add_rocketmq = [&](const std::string& name, const proto::Rocketmq& r) {
    if (configuration::has_servers(r))
      add_one(name, "rocketmq", r.endpoint() + absl::StrJoin(r.name_servers(), ","));
  };
  add_rocketmq("", in_force->values.rocketmq());
  for (const auto& c : in_force->values.connectors()) {
    if (c.has_kafka()) add_one(c.name(), "kafka", c.kafka().bootstrap_servers());
    if (c.has_webhook()) add_one(c.name(), "webhook", "");
    if (c.has_mqtt()) add_one(c.name(), "mqtt", c.mqtt().server());
    add_rocketmq(c.name(), c.rocketmq());
  }
  co_return out;
}

task<Configuration> show_configuration(provider& p, request r) {
  const auto in_force = p.configuration();
  Configuration out;
  out.set_file(clean(in_force->file));
  for (const auto& s : list_settings(*in_force, r.text("prefix"))) {
    Setting& to = *out.add_settings();
    to.set_key(clean(s.key));
    to.set_value(clean(s.value));
    to.set_origin(clean(s.origin));
  }
  co_return out;
}

task<Keys> list_keys(provider& p, request) {
  const auto in_force = p.configuration();
  Keys out;
  for (const auto& k : in_force->values.http().keys()) {
    Key& to = *out.add_keys();
    to.set_name(clean(k.name()));
    to.set_role(to_string(static_cast<role>(k.role())));
    for (const auto& q : k.queues()) to.add_queues(clean(q));
    for (const auto& filter : k.retained()) to.add_retained(clean(filter));
    for (const auto& filter : k.grants()) to.add_grants(clean(filter));
  }
  for (const auto& k : in_force->values.product().keys()) {
    Key& to = *out.add_keys();
    to.set_name(clean(k.id()));
    to.set_role("product");
  }
  co_return out;
}

task<AccessRoles> list_roles(provider& p, request) {
  const auto in_force = p.configuration();
  const auto lower = [](const std::string& name) { return absl::AsciiStrToLower(name); };
  AccessRoles out;
  out.set_state(p.status().roles());
  if (const std::string& name = in_force->values.product().device_role(); !name.empty())
    out.set_device_role(clean(name));
  for (const auto& r : in_force->values.access().roles()) {
    AccessRole& to = *out.add_roles();
    to.set_name(clean(r.name()));
    to.set_client_id(lower(proto::Role::ClientId_Name(r.client_id())));
    if (r.denied() == proto::Role::DISCONNECT) to.set_denied("disconnect");
    for (const auto& t : r.topics()) {
      Permission& one = *to.add_topics();
      one.set_filter(clean(t.filter()));
      const bool denies = t.deny() != proto::TopicRight::NONE;
      one.set_allow(denies ? "none" : lower(proto::TopicRight::Act_Name(t.allow())));
      one.set_deny(lower(proto::TopicRight::Act_Name(t.deny())));
      one.set_retain(t.retain());
      one.set_qos_max(t.qos_max());
    }
  }
  co_return out;
}

task<> add_history_sample(provider& p) {
  const std::vector<rules::rule_status> all = co_await p.rules->statuses();
  node_totals now = p.totals();
  for (const auto& r : all) now.rules_lag += static_cast<double>(r.lag);
  p.last_hour.add(now, p.now_ms());
}

}  // namespace

task<> keep_history(provider& p) {
  for (;;) {
    co_await add_history_sample(p);
    co_await sleep_for(p, std::chrono::milliseconds(history::every_ms));
  }
}

task<> keep_rates(provider& p) {
  for (;;) {
    p.last_hour.measure_rates(p.totals(), static_cast<int64_t>(p.monotonic_ms()));
    co_await sleep_for(p, std::chrono::seconds(1));
  }
}

void add_manage(router& r, provider& p) {
  r.add("GET", "/api/v1/troubles", right::read, with(p, list_troubles))
      .describe("Current problems of all nodes.");
  r.add("GET", "/api/v1/history", right::read, with(p, show_last_hour))
      .describe("Statistics of the last hour; with cluster=true the sums of all nodes.")
      .query({param::whole_cluster(), param::page_size(history::samples_max)});
  r.add("GET", "/api/v1/listeners", right::read, with(p, list_listeners))
      .describe("The listeners; with cluster=true those of all nodes.")
      .query({param::whole_cluster()});
  r.add("GET", "/api/v1/config", right::operate, with(p, show_configuration))
      .describe("The active configuration.")
      .query({param::text("prefix").about("Only the keys that begin with this.")});
  r.add("GET", "/api/v1/roles", right::read, with(p, list_roles)).describe("The roles of clients.");
  r.add("GET", "/api/v1/keys", right::administer, with(p, list_keys))
      .describe("The keys of this API.");
  r.add("GET", "/api/v1/connectors", right::operate, with(p, list_connectors))
      .describe("The configured connectors.");
}

}  // namespace dunlin::api
