// Whether a client would be allowed an operation, by the roles and users in force.
#include "broker/api/catalog_provider.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

task<AccessDecision> decide_access(provider& p, request r) {
  AccessQuestion asked;
  asked.set_user_name(r.text("userName"));
  asked.set_client_id(r.text("clientId"));
  asked.set_action(r.text("action"));
  asked.set_topic(r.text("topic"));
  asked.set_role(r.text("role"));
  asked.set_qos(static_cast<uint32_t>(r.number("qos")));
  asked.set_retain(r.is_true("retain"));
  co_await p.catalog->on_worker();
  auto decision = p.catalog->decide_access(asked);
  if (!decision.ok()) co_return disk_fault(decision.status());
  decision->set_reason(clean(decision->reason()));
  co_return *std::move(decision);
}

bool is_action(std::string_view s) { return s == "connect" || s == "publish" || s == "subscribe"; }

}  // namespace

void add_access(router& r, provider& p) {
  r.add("GET", "/api/v1/access", right::read, with(p, decide_access))
      .describe("Whether a client would be allowed an operation.")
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
