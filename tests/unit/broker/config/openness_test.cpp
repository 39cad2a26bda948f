#include "broker/config/openness.hpp"

#include <gtest/gtest.h>

#include "broker/config/closed.hpp"
#include "broker/config/config_diff.hpp"
#include "broker/config/generated_key.hpp"
#include "broker/config/last_run.hpp"
#include "tests/fakes/authority.hpp"

namespace dunlin::configuration {
namespace {

class Openness : public testing::Test {
 protected:
  static loaded_config node(const std::string& listeners, const std::string& more = "") {
    const auto c = parse_config("listeners: [" + listeners + "]\n" + more, {.file = "f.yaml"});
    EXPECT_TRUE(c.ok()) << std::string(c.status().message());
    return c.ok() ? *c : *parse_config("", {});
  }
  static anonymous_clients admitted(const std::string& listeners, const std::string& more = "") {
    const config c = node(listeners, more).values;
    return anonymous_clients_of(c, c.listeners(0));
  }
  static std::string guest(const std::string& topics) {
    return "access: {roles: [{name: anonymous, topics: [" + topics + "]}]}\n";
  }
  std::string tls(const std::string& mode) const {
    const auto server = ca_.issue("server");
    return "{name: tls, transport: tls, address: '0.0.0.0:8883', tls: {certificate: " +
           server.certificate + ", key: " + server.key + ", ca: " + ca_.file +
           (mode.empty() ? "" : ", client_certificate: " + mode) + "}}";
  }

  const fakes::authority ca_{"openness-ca"};
  const std::string loopback_ = "{name: a, address: '127.0.0.1:1883'}";
  const std::string unix_ = "{name: u, transport: unix, address: /run/a.sock}";
  const std::string remote_ = "{name: r, address: '0.0.0.0:1884'}";
  const std::string users_ = "access: {users: [{name: a, password: b}]}\n";
  const std::string anybody_ = "access: {anonymous: true}\n";
};

TEST_F(Openness, OnlyALocalListenerOfANodeWithoutLoginsIsOpenByDefault) {
  using enum anonymous_clients;
  EXPECT_EQ(admitted(loopback_), all);
  EXPECT_EQ(admitted(unix_), all);
  EXPECT_EQ(admitted(remote_), none);
  EXPECT_EQ(admitted("{name: a, address: '127.0.0.1:1883', proxy_protocol: on}"), none);
  EXPECT_EQ(admitted(loopback_ + ',' + tls("optional")), none);
  for (const std::string& method : std::vector<std::string>{
           users_, "access: {roles: [{name: default}]}", "product: {topics: [home]}",
           "access: {http: {url: 'https://login.example'}}"}) {
    EXPECT_EQ(admitted(loopback_, method), none) << method;
    EXPECT_EQ(admitted(unix_, method), none) << method;
  }
}

TEST_F(Openness, ALineARoleOrACertificateAdmitsAClientWithoutALogin) {
  using enum anonymous_clients;
  EXPECT_EQ(admitted(remote_, anybody_), all);
  EXPECT_EQ(admitted("{name: r, address: '0.0.0.0:1883', anonymous: true}", users_), all);
  EXPECT_EQ(admitted("{name: r, address: '0.0.0.0:1883', anonymous: false}", anybody_), none);
  EXPECT_EQ(admitted(remote_, guest("{filter: news}")), all);
  EXPECT_EQ(admitted(tls("required"), users_), all);
  EXPECT_EQ(admitted(tls("optional"), users_), with_certificate);
  EXPECT_EQ(admitted(tls("required"), "access: {anonymous: false}"), none);
}

TEST_F(Openness, ANodeStartsOnlyIfSomebodyCanConnect) {
  EXPECT_EQ(objections(node(remote_)).size(), 1u);
  EXPECT_EQ(objections(node(loopback_, "access: {anonymous: false}")).size(), 1u);
  for (const auto& c : {node(remote_, users_), node(remote_, anybody_), node(tls("required"))})
    EXPECT_TRUE(objections(c).empty() && c.warnings.empty());
  const auto partly = node(loopback_ + ',' + remote_);
  EXPECT_TRUE(objections(partly).empty());
  EXPECT_EQ(partly.warnings.size(), 1u);
}

TEST_F(Openness, ACaThatVerifiesNobodyIsRefused) {
  const std::string fault(parse_config("listeners: [" + tls("") + "]", {}).status().message());
  EXPECT_NE(fault.find("client_certificate: required to verify clients, or remove ca"), fault.npos)
      << fault;
}

TEST_F(Openness, AKeyIsGeneratedUnlessAnybodyMayUseEveryTopic) {
  for (const auto& open :
       {node(loopback_), node(remote_, anybody_), node(loopback_, guest("{filter: '#'}")),
        node(loopback_, users_ + "http: {keys: []}")})
    EXPECT_TRUE(open.values.http().keys().empty());
  for (const auto& closed :
       {node(loopback_, users_), node(unix_), node(tls("required"), anybody_),
        node(loopback_, guest("{filter: 'news/#'}")),
        node(loopback_, guest("{filter: '#', allow: subscribe}")),
        node(loopback_, guest("{filter: '#'}, {filter: pin, deny: subscribe}"))})
    EXPECT_TRUE(generated_key(closed));
}

TEST_F(Openness, AClusterNeedsASecretUnlessItIsOpenAndOnLoopback) {
  const auto starts = [this](const std::string& cluster, const std::string& access) {
    return objections(
               node(loopback_, "cluster: {" + cluster + "}\nstore: {sessions: disk}\n" + access))
        .empty();
  };
  EXPECT_TRUE(starts("listen: '127.0.0.1:7946'", ""));
  EXPECT_FALSE(starts("listen: '127.0.0.1:7946'", users_));
  EXPECT_FALSE(starts("listen: '10.0.0.1:7946'", anybody_));
  EXPECT_TRUE(starts("listen: '10.0.0.1:7946', secret: s", users_));
  EXPECT_TRUE(starts("listen: '10.0.0.1:7946', secret: ''", users_));
}

TEST_F(Openness, TheRecordHasNeitherADefaultNorTheGeneratedKey) {
  EXPECT_EQ(closed_by(node(remote_, users_)), closures{"access.users"});
  EXPECT_EQ(opened_silently({"http.keys"}, node(remote_, users_)).size(), 1u);
}

TEST_F(Openness, AReloadTellsUnsetFromFalse) {
  const auto changes =
      operate::compare(node(loopback_, "http: {keys: []}").values,
                       node(loopback_, "http: {keys: []}\naccess: {anonymous: false}").values);
  ASSERT_EQ(changes.size(), 1u);
  EXPECT_EQ(changes[0].key + ' ' + changes[0].from + ' ' + changes[0].to,
            "access.anonymous null false");
}

}  // namespace
}  // namespace dunlin::configuration
