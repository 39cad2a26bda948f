#include "broker/api/http/gate.hpp"

#include <gtest/gtest.h>

#include <fstream>

namespace dunlin::api {
namespace {

proto::Http with_keys() {
  proto::Http h;
  auto* v = h.add_keys();
  v->set_name("grafana");
  v->set_secret("secret-of-a-viewer");
  auto* o = h.add_keys();
  o->set_name("ops");
  o->set_role(proto::HttpKey::OPERATOR);
  o->set_secret_file(testing::TempDir() + "/ops.key");
  std::ofstream(o->secret_file()) << "secret-of-an-operator\n";
  return h;
}

// The status of the refusal; 200 when there is none.
int status(const gate& g, const caller& c, const demand& wanted) {
  const auto refusal = g.admit(c, wanted).refusal;
  return refusal ? refusal->status : 200;
}

TEST(Gate, WithoutKeysOnlyThisMachineMayUseTheApi) {
  const gate g({}, "n1");
  for (const right r : {right::read, right::operate}) {
    EXPECT_EQ(status(g, {.on_this_machine = true, .host = "localhost:8080"}, {r}), 200);
    EXPECT_EQ(status(g, {.on_this_machine = false, .host = "10.0.0.1:8080"}, {r}), 403);
  }
  EXPECT_EQ(status(g, {.on_this_machine = false}, {right::none}), 200);
  EXPECT_NE(g.admit({}, {right::read}).refusal->body.find("http.keys"), std::string::npos);
}
TEST(Gate, AWebPageCannotUseItUnderANameOfItsOwn) {
  proto::Http h;
  h.add_hosts("Dunlin.example");
  const gate g(h, "Node1");
  const auto asked = [&](const char* host) {
    return status(g, {.on_this_machine = true, .host = host}, {right::operate});
  };
  for (const char* own : {"127.0.0.1:8080", "127.0.0.1", "[::1]:8080", "[::1]", "localhost:8080",
                          "LOCALHOST", "node1:8080", "dunlin.example", "DUNLIN.example:80", ""})
    EXPECT_EQ(asked(own), 200) << own;
  for (const char* other : {"evil.example:8080", "evil.example", "127.0.0.1.evil.example:8080",
                            "localhost.evil.example", "[evil", "x.dunlin.example"})
    EXPECT_EQ(asked(other), 403) << other;
}
TEST(Gate, AKeyMayDoWhatItsRoleSays) {
  const gate g(with_keys(), "n1");
  const caller viewer{.authorization = "Bearer secret-of-a-viewer"};
  const caller ops{.host = "any.name", .authorization = "bearer secret-of-an-operator"};
  EXPECT_EQ(status(g, viewer, {right::read}), 200);
  EXPECT_EQ(status(g, viewer, {right::operate}), 403);
  EXPECT_EQ(status(g, ops, {right::read}), 200);
  EXPECT_EQ(status(g, ops, {right::operate}), 200);
}
TEST(Gate, WithKeysEverybodyNeedsOne) {
  const gate g(with_keys(), "n1");
  for (const char* wrong : {"", "Bearer", "Bearer ", "Bearer secret-of-a-viewe",
                            "Bearer secret-of-a-viewer ", "Basic b3BzOng=", "secret-of-a-viewer"}) {
    const caller c{.on_this_machine = true, .host = "localhost", .authorization = wrong};
    const auto refusal = g.admit(c, {right::read}).refusal;
    ASSERT_TRUE(refusal) << wrong;
    EXPECT_EQ(refusal->status, 401) << wrong;
    EXPECT_EQ(refusal->headers.at(0).first, "WWW-Authenticate");
    EXPECT_EQ(status(g, c, {right::none}), 200);
  }
}
TEST(Gate, ABackendMayUseItsQueuesOnly) {
  proto::Http h;
  auto* k = h.add_keys();
  k->set_name("shop");
  k->set_secret("secret-of-a-backend");
  k->set_role(proto::HttpKey::BACKEND);
  k->add_queues("orders");
  const gate g(h, "n1");
  const caller shop{.authorization = "Bearer secret-of-a-backend"};
  EXPECT_EQ(status(g, shop, {right::exchange}), 200);
  EXPECT_EQ(status(g, shop, {right::exchange, "orders"}), 200);
  EXPECT_EQ(status(g, shop, {right::exchange, "payments"}), 403);
  const auto a = g.admit(shop, {right::exchange});
  EXPECT_EQ(a.who.key, "shop");
  EXPECT_EQ(a.who.is, role::backend);
}
TEST(Gate, AKeyWhoseFileIsGoneOpensNothing) {
  proto::Http h;
  h.add_keys()->set_secret_file("/no/such/file");
  const gate g(h, "n1");
  EXPECT_EQ(status(g, {.on_this_machine = true, .authorization = "Bearer "}, {right::read}), 401);
}

}  // namespace
}  // namespace dunlin::api
