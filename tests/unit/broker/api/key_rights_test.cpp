// Which role of a key may use which route. A new route needs a line here.
#include "broker/api/http/key_rights.hpp"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "broker/api/http/gate.hpp"
#include "broker/api/routes.hpp"
#include "tests/fakes/fake_provider.hpp"

namespace dunlin::api {
namespace {

// v: viewer, b: backend, o: operator, a: admin, g: grants; *: everybody, without a key, too
const std::map<std::string, std::string> expected = {
    {"GET /healthz", "*"},
    {"GET /readyz", "*"},
    {"GET /metrics", "*"},
    {"GET /api/v1", "voa"},
    {"GET /api/v1/openapi.json", "voa"},
    {"GET /api/v1/node", "voa"},
    {"GET /api/v1/topics", "voa"},
    {"POST /api/v1/reload", "oa"},
    {"POST /api/v1/drain", "oa"},
    {"GET /api/v1/cluster", "voa"},
    {"DELETE /api/v1/cluster/nodes/{name}", "oa"},
    {"POST /api/v1/cluster/nodes/{name}/empty", "oa"},
    {"GET /api/v1/rules", "voa"},
    {"GET /api/v1/rules/{id}", "voa"},
    {"GET /api/v1/rules/{id}/dead-letters", "voa"},
    {"POST /api/v1/rules/{id}/dead-letters/retry", "oa"},
    {"POST /api/v1/rules/{id}/skip", "oa"},
    {"DELETE /api/v1/rules/{id}/dead-letters", "oa"},
    {"POST /api/v1/connectors/{name}/test", "oa"},
    {"DELETE /api/v1/queues/{topic}", "oa"},
    {"DELETE /api/v1/queues/{topic}/messages", "oa"},
    {"GET /api/v1/queues", "voa"},
    {"GET /api/v1/queues/{topic}/groups", "voa"},
    {"DELETE /api/v1/queues/{topic}/groups/{group}", "oa"},
    {"GET /api/v1/queues/{topic}/messages", "boa"},
    {"POST /api/v1/queues/{topic}/messages", "boa"},
    {"GET /api/v1/queues/{topic}/peek", "boa"},
    {"POST /api/v1/queues/{topic}/ack", "boa"},
    {"POST /api/v1/queues/{topic}/nack", "boa"},
    {"GET /api/v1/bans", "voa"},
    {"POST /api/v1/bans", "oa"},
    {"DELETE /api/v1/bans/{kind}/{value}", "oa"},
    {"POST /api/v1/traces", "oa"},
    {"GET /api/v1/traces", "voa"},
    {"GET /api/v1/traces/{id}/events", "voa"},
    {"DELETE /api/v1/traces/{id}", "oa"},
    {"GET /api/v1/slow-subscribers", "voa"},
    {"GET /api/v1/clients", "voa"},
    {"GET /api/v1/clients/{id}", "voa"},
    {"GET /api/v1/clients/{id}/events", "voa"},
    {"GET /api/v1/clients/{id}/queue", "voa"},
    {"GET /api/v1/messages/{id}/events", "voa"},
    {"DELETE /api/v1/clients/{id}", "oa"},
    {"DELETE /api/v1/clients/{id}/session", "oa"},
    {"GET /api/v1/retained", "voa"},
    {"GET /api/v1/retained/message", "oa"},
    {"DELETE /api/v1/retained", "oa"},
    {"GET /api/v1/backlogs", "voa"},
    {"GET /api/v1/shares", "voa"},
    {"GET /api/v1/shares/{name}", "voa"},
    {"DELETE /api/v1/shares/{name}", "oa"},
    {"POST /api/v1/messages", "boa"},
    {"POST /api/v1/messages/batch", "boa"},
    {"POST /api/v1/presence", "boa"},
    {"GET /api/v1/commands", "vboa"},
    {"GET /api/v1/clients/{id}/commands", "vboa"},
    {"PUT /api/v1/clients/{id}/commands/{commandId}", "boa"},
    {"GET /api/v1/clients/{id}/commands/{commandId}", "vboa"},
    {"DELETE /api/v1/clients/{id}/commands/{commandId}", "boa"},
    {"GET /api/v1/clients/{id}/online", "boa"},
    {"GET /api/v1/troubles", "voa"},
    {"GET /api/v1/history", "voa"},
    {"GET /api/v1/listeners", "voa"},
    {"GET /api/v1/roles", "voa"},
    {"GET /api/v1/config", "oa"},
    {"GET /api/v1/audit", "oa"},
    {"GET /api/v1/connectors", "oa"},
    {"PUT /api/v1/users/{name}/password", "a"},
    {"PUT /api/v1/users/{name}/role", "a"},
    {"GET /api/v1/keys", "a"},
    {"GET /api/v1/users", "a"},
    {"POST /api/v1/users", "a"},
    {"GET /api/v1/users/{name}", "a"},
    {"DELETE /api/v1/users/{name}", "a"},
    {"POST /api/v1/users/{name}/purge", "a"},
    {"GET /api/v1/users/{name}/grants", "ga"},
    {"POST /api/v1/users/{name}/grants", "ga"},
    {"DELETE /api/v1/users/{name}/grants", "ga"},
    {"GET /api/v1/users/{name}/online", "boa"},
    {"GET /api/v1/devices", "a"},
    {"POST /api/v1/devices", "a"},
    {"POST /api/v1/import/devices", "a"},
    {"GET /api/v1/devices/{id}", "a"},
    {"DELETE /api/v1/devices/{id}", "a"},
    {"GET /api/v1/rules/{id}/definition", "voa"},
    {"PUT /api/v1/rules/{id}", "a"},
    {"DELETE /api/v1/rules/{id}", "a"},
    {"POST /api/v1/rules/{id}/pause", "a"},
    {"POST /api/v1/rules/{id}/resume", "a"},
    {"POST /api/v1/rules/test", "oa"},
    {"GET /api/v1/access", "voa"},
    {"POST /api/v1/tokens", "a"},
    {"POST /api/v1/tokens/check", "a"},
    {"POST /api/v1/tokens/revoke", "a"},
    {"GET /api/v1/authorities/registration-code", "a"},
    {"GET /api/v1/authorities", "a"},
    {"POST /api/v1/authorities", "a"},
    {"GET /api/v1/authorities/{ca}", "a"},
    {"DELETE /api/v1/authorities/{ca}", "a"},
    {"POST /api/v1/authorities/{ca}/suspend", "a"},
    {"POST /api/v1/authorities/{ca}/resume", "a"},
    {"GET /api/v1/certificates", "a"},
    {"GET /api/v1/certificates/{ca}/{serial}", "a"},
    {"DELETE /api/v1/certificates/{ca}/{serial}", "a"},
    {"POST /api/v1/certificates/{ca}/{serial}/lock", "a"},
    {"POST /api/v1/certificates/{ca}/{serial}/unlock", "a"},
    {"POST /api/v1/import/users", "a"},
    {"GET /api/v1/export/users", "a"},
    {"GET /api/v1/identities", "a"},
    {"POST /api/v1/identities", "a"},
    {"GET /api/v1/identities/{id}", "a"},
    {"DELETE /api/v1/identities/{id}", "a"},
    {"GET /api/v1/resources", "a"},
    {"POST /api/v1/resources", "a"},
    {"GET /api/v1/resources/{id}", "a"},
    {"DELETE /api/v1/resources/{id}", "a"},
    {"GET /api/v1/catalog/sums", "a"},
    {"GET /api/v1/catalog/items", "a"},
    {"POST /api/v1/catalog/items", "a"},
};

constexpr std::pair<char, const char*> roles[] = {
    {'v', "VIEWER"}, {'b', "BACKEND"}, {'o', "OPERATOR"}, {'a', "ADMIN"}, {'g', "GRANTS"}};

// A gate that knows one key for each role; its secret is the role's name.
gate gate_with_all_roles() {
  proto::Http h;
  for (const auto& [letter, name] : roles) {
    auto* k = h.add_keys();
    k->set_name(name);
    k->set_secret(name);
    proto::HttpKey::Role is{};
    EXPECT_TRUE(proto::HttpKey::Role_Parse(name, &is));
    k->set_role(is);
    if (letter == 'b') k->add_queues("{topic}");
  }
  return {h, "n1"};
}

TEST(Rights, EachRoleMayUseTheRoutesOfItsLineOnly) {
  fakes::fake_provider p;
  const router routes = make_routes(p);
  const gate g = gate_with_all_roles();
  size_t known = 0;
  for (const auto& r : routes.routes()) {
    const std::string name = r.method + " " + r.pattern;
    const auto line = expected.find(name);
    ASSERT_NE(line, expected.end()) << name << " is new: who may use it?";
    ++known;
    EXPECT_FALSE(r.summary.empty()) << name << " needs describe() for the OpenAPI document";
    const demand wanted = routes.needs({.method = r.method, .path = r.pattern});
    const auto may_use = [&](const std::string& authorization) {
      return !g.admit({.authorization = authorization}, wanted).refusal;
    };
    EXPECT_EQ(may_use(""), line->second == "*") << name;
    for (const auto& [letter, role] : roles)
      EXPECT_EQ(may_use("Bearer " + std::string(role)),
                line->second == "*" || line->second.find(letter) != std::string::npos)
          << role << ": " << name;
  }
  EXPECT_EQ(known, expected.size()) << "a route is gone";
}
TEST(Rights, WithoutKeysTheCallersOfTheMachineAreOperators) {
  const gate g({}, "n1");
  const caller here{.on_this_machine = true, .host = "localhost"};
  for (const right r : {right::read, right::exchange, right::operate})
    EXPECT_FALSE(g.admit(here, {r}).refusal) << to_string(r);
  const auto refusal = g.admit(here, {right::administer}).refusal;
  ASSERT_TRUE(refusal);
  EXPECT_EQ(refusal->status, 403);
  EXPECT_NE(refusal->body.find("http.keys"), std::string::npos);
}

}  // namespace
}  // namespace dunlin::api
