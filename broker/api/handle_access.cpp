// Whether a client would be allowed an operation, by the roles and users in force.
#include "broker/api/handle_catalog.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/parameters.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

void decide_access(const catalog_ptr& c, const request& r, const respond& done) {
  parameters q(r);
  AccessQuestion asked;
  asked.set_user_name(q.text("userName"));
  asked.set_client_id(q.text("clientId"));
  asked.set_action(q.text("action"));
  asked.set_topic(q.text("topic"));
  asked.set_role(q.text("role"));
  asked.set_qos(static_cast<uint32_t>(q.number("qos", 0, 0, 2)));
  asked.set_retain(q.truth("retain").value_or(false));
  if (asked.action() != "connect" && asked.action() != "publish" && asked.action() != "subscribe")
    q.fault("action must be connect, publish or subscribe");
  q.nothing_else();
  if (const auto& wrong = q.wrong()) return done(error_response(400, *wrong));
  if (!c->decide_access) return done(error_response(503, "the node is starting"));
  c->on_worker([c, asked, done] {
    auto decision = c->decide_access(asked);
    if (!decision.ok()) return done(disk_fault(decision.status()));
    decision->set_reason(clean(decision->reason()));
    done(json_response(*decision));
  });
}

}  // namespace

void add_access(router& r, const catalog_ptr& c) {
  r.add("GET", "/api/v1/access", right::operate,
        [c](const request& q, const respond& done) { decide_access(c, q, done); });
}

}  // namespace dunlin::api
