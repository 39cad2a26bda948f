// Whether a client would be allowed an operation, by the roles and users in force.
#include "broker/api/handle_catalog.hpp"
#include "broker/api/http/proto_json.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

void decide_access(const catalog_ptr& c, const request& r, const respond& done) {
  AccessQuestion asked;
  asked.set_user_name(r.text("userName"));
  asked.set_client_id(r.text("clientId"));
  asked.set_action(r.text("action"));
  asked.set_topic(r.text("topic"));
  asked.set_role(r.text("role"));
  asked.set_qos(static_cast<uint32_t>(r.number("qos")));
  asked.set_retain(r.is_true("retain"));
  if (!c->decide_access) return done(error_response(503, "the node is starting"));
  c->on_worker([c, asked, done] {
    auto decision = c->decide_access(asked);
    if (!decision.ok()) return done(disk_fault(decision.status()));
    decision->set_reason(clean(decision->reason()));
    done(json_response(*decision));
  });
}

bool is_action(std::string_view s) { return s == "connect" || s == "publish" || s == "subscribe"; }

}  // namespace

void add_access(router& r, const catalog_ptr& c) {
  r.add("GET", "/api/v1/access", right::operate, with(c, decide_access))
      .describe<AccessDecision>("Whether a client would be allowed an operation.")
      .query({param::text("userName").about("The user name of the client."),
              param::text("clientId").about("The client ID."),
              param::required_text("action", is_action, "must be connect, publish or subscribe")
                  .about("One of connect, publish, subscribe."),
              param::text("topic").about("The topic to publish to, or the filter to subscribe to."),
              param::text("role").about("A role to assume for the user."),
              param::number("qos", 0, 0, 2).about("The QoS of the operation."),
              param::boolean("retain").about("Whether the message is retained.")});
}

}  // namespace dunlin::api
