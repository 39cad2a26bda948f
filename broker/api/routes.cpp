#include "broker/api/routes.hpp"

#include <google/protobuf/struct.pb.h>

#include <algorithm>

#include "broker/api/catalog_provider.hpp"
#include "broker/api/document.hpp"
#include "broker/api/handle_catalog.hpp"
#include "broker/api/handle_grants.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

namespace {

// `role` had only these values before keys had more than two roles.
std::string first_role(right needed) {
  return needed == right::none ? "anybody"
         : needed >= right::administer
             ? "admin"
             : to_string(may(role::viewer, needed) ? role::viewer : role::operator_);
}

Index make_index(const std::vector<route>& all, const provider& p, const identity& caller) {
  Index index;
  for (const route& declared : all) {
    Route& listed = *index.add_routes();
    listed.set_method(declared.method);
    listed.set_path(declared.pattern);
    listed.set_role(first_role(declared.needs));
    listed.set_right(to_string(declared.needs));
  }

  if (p.catalog->items()) index.add_features("catalog");
  if (p.recorder) index.add_features("history");
  if (p.cluster) index.add_features("cluster");
  if (p.commands) index.add_features("commands");
  if (p.queue) index.add_features("embedded_queue");
  index.add_features("rule_when_blocked");
  index.add_features("rule_conditions");
  index.add_features("device_roles");  // without it, a node of 0.9 refuses to store such a role
  if (p.catalog->has_external_grants()) index.add_features(external_grants_feature.name);

  index.mutable_caller()->set_key(caller.key);
  index.mutable_caller()->set_role(to_string(caller.is));
  for (const right r : rights_of(caller.is)) index.mutable_caller()->add_rights(to_string(r));
  return index;
}

// The routes that read or change the catalog or the bans. Other nodes may use them earlier, since
// nodes that start together fetch each other's catalog.
void add_stored_state(router& to, provider& p) {
  router r;
  add_bans(r, p);
  add_catalog(r, p);
  add_grants(r, p);
  add_certificates(r, p);
  add_user_batches(r, p);
  add_user_purge(r, p);
  add_access(r, p);
  add_tokens(r, p);
  add_rule_changes(r, p);
  add_rule_trial(r, p);
  to.add_all(std::move(r), [&p](const request& q) -> std::optional<failure> {
    if (q.from_node || p.catalog->is_loaded()) return {};
    return catalog_is_loading();
  });
}

}  // namespace

router make_routes(provider& p) {
  router r;
  add_health(r, p);
  add_node(r, p);
  add_cluster(r, p);
  add_rules(r, p);
  add_queues(r, p);
  add_traces(r, p);
  add_clients(r, p);
  add_client_list(r, p);
  add_client_events(r, p);
  add_retained(r, p);
  add_shares(r, p);
  add_backlogs(r, p);
  add_stored_state(r, p);
  add_messages(r, p);
  add_presence(r, p);
  add_commands(r, p);
  add_manage(r, p);
  add_audit(r, p);
  r.on_change([&p](const request& q, int status) { p.changes.add(q, status, p.now_ms()); });

  const auto all = std::make_shared<std::vector<route>>();  // including the two that follow
  const auto show_index = [all, &p](const request& q) {
    return respond_with(json_response(make_index(*all, p, q.by)));
  };
  const auto show_document = [all](const request&) {
    return respond_with({200, "application/json", openapi_document(*all)});
  };
  r.add("GET", "/api/v1", right::read, show_index)
      .describe<Index>("All routes, and the caller's permissions.");
  r.add("GET", "/api/v1/openapi.json", right::read, show_document)
      .describe<google::protobuf::Struct>("This document.");
  *all = r.routes();
  return r;
}

}  // namespace dunlin::api
