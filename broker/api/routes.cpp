#include "broker/api/routes.hpp"

#include <algorithm>

#include "broker/api/document.hpp"
#include "broker/api/handle_catalog.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

namespace {

// `role` had only these values before keys had more than two roles.
std::string first_role(right needed) {
  return needed == right::none ? "anybody"
         : needed >= right::administer
             ? "admin"
             : to_string(needed == right::read ? role::viewer : role::operator_);
}

void fill(const identity& from, Caller& to) {
  to.set_key(from.key);
  to.set_role(to_string(from.is));
  for (const right r : rights_of(from.is)) to.add_rights(to_string(r));
}

// The routes that read or change the catalog or the bans. Other nodes may use them earlier, since
// nodes that start together fetch each other's catalog.
void add_stored_state(router& to, const std::shared_ptr<const provider>& p,
                      const catalog_ptr& calls) {
  router r;
  add_bans(r, p);
  add_catalog(r, calls);
  add_grants(r, calls);
  add_certificates(r, calls);
  add_user_batches(r, p, calls);
  add_access(r, calls);
  add_tokens(r, calls);
  add_rule_changes(r, p, calls);
  add_rule_trial(r, p, calls);
  to.add_all(std::move(r), [calls](handler h) {
    return [calls, h = std::move(h)](const request& q, respond done) {
      if (q.from_node || calls->is_loaded()) return h(q, std::move(done));
      done(try_again("the node is starting, and has not loaded the catalog and the bans yet"));
    };
  });
}

}  // namespace

router make_routes(const std::shared_ptr<const provider>& p, const catalog_ptr& calls) {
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
  add_stored_state(r, p, calls);
  add_messages(r, p);
  add_commands(r, p);
  add_manage(r, p);
  add_audit(r, p);
  r.on_change([p](const request& q, int status) { p->changes->add(q, status, p->now_ms()); });
  const auto index = std::make_shared<Index>();
  r.add("GET", "/api/v1", right::read, [p, index, calls](const request& q, respond done) {
    Index answer = *index;
    if (calls->items()) answer.add_features("catalog");
    if (p->recorder) answer.add_features("history");
    if (p->cluster) answer.add_features("cluster");
    if (p->commands) answer.add_features("commands");
    if (p->queue) answer.add_features("embedded_queue");
    fill(q.by, *answer.mutable_caller());
    done(json_response(answer));
  });
  const auto all = std::make_shared<std::vector<router::route_info>>();
  r.add("GET", "/api/v1/openapi.json", right::read, [all](const request&, const respond& done) {
    done({200, "application/json", openapi_document(*all)});
  });
  *all = r.routes();
  for (const auto& known : r.routes()) {
    Route& route = *index->add_routes();
    route.set_method(known.method);
    route.set_path(known.pattern);
    route.set_role(first_role(known.needs));
    route.set_right(to_string(known.needs));
    if (std::ranges::find(index->paths(), known.pattern) == index->paths().end())
      index->add_paths(known.pattern);
  }
  return r;
}

}  // namespace dunlin::api
