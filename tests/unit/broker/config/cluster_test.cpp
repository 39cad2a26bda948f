#include <gtest/gtest.h>

#include "broker/config/config.hpp"
#include "broker/config/listener_options.hpp"
#include "tests/fakes/authority.hpp"

namespace dunlin {
namespace {

constexpr const char* on_disk = "\nstore: {sessions: disk}";

loaded_config good(const std::string& cluster) {
  auto loaded = parse_config("cluster: {" + cluster + "}" + on_disk, {.file = "f.yaml"});
  EXPECT_TRUE(loaded.ok()) << std::string(loaded.status().message());
  return loaded.ok() ? *loaded : loaded_config{};
}
// The error of a configuration, or "ok".
std::string fault(const std::string& text) {
  const auto loaded = parse_config(text + on_disk, {.file = "f.yaml"});
  return loaded.ok() ? "ok" : std::string(loaded.status().message());
}
std::string cluster_fault(const std::string& keys) { return fault("cluster: {" + keys + "}"); }

TEST(ConfigCluster, SeedsAreAddressesAndNames) {
  const auto c =
      good("listen: \"10.0.0.1:7946\", seeds: [\"10.0.0.2:7946\", \"dunlin.example:7946\"]").values;
  EXPECT_EQ(c.cluster().listen(), "10.0.0.1:7946");
  EXPECT_EQ(c.cluster().seeds_size(), 2);
  EXPECT_EQ(c.cluster().name(), "dunlin");
  EXPECT_EQ(
      cluster_fault("listen: \"127.0.0.1:7946\", seeds: [\"127.0.0.1:7947\", dunlin.example]"),
      "f.yaml:1:63: cluster.seeds.1: \"dunlin.example\" is not host:port. Hint: write "
      "\"10.0.0.2:7946\" or \"dunlin.example:7946\"");
  for (const char* bad : {"a:0", "a:x", ":7946", "::1:7946", "a b:7946"})
    EXPECT_NE(cluster_fault("listen: \"127.0.0.1:7946\", seeds: [\"" + std::string(bad) + "\"]")
                  .find("cluster.seeds.0"),
              std::string::npos)
        << bad;
}

TEST(ConfigCluster, ListenIsNeededAndItsPortIsItsOwn) {
  EXPECT_EQ(
      cluster_fault("seeds: [\"10.0.0.2:7946\"]"),
      "f.yaml:1:10: cluster.listen: a node of a cluster needs an address for the other nodes. "
      "Hint: for example \"10.0.0.1:7946\"");
  EXPECT_NE(cluster_fault("listen: \"dunlin.example:7946\"").find("is not an address to listen on"),
            std::string::npos);
  EXPECT_NE(cluster_fault("listen: \"0.0.0.0:1883\"")
                .find("cluster.listen: \"0.0.0.0:1883\" is taken by listeners.0.address"),
            std::string::npos);
  EXPECT_NE(cluster_fault("listen: \"127.0.0.1:8080\"").find("is taken by http.address"),
            std::string::npos);
}

TEST(ConfigCluster, NoListenerHasTheNameOfTheConnectionsBetweenNodes) {
  const std::string listeners = "listeners: [{name: cluster, address: \"127.0.0.1:1883\"}]";
  EXPECT_EQ(fault(listeners), "ok");
  EXPECT_NE(fault(listeners + "\ncluster: {listen: \"127.0.0.1:7946\"}").find("listeners.0.name"),
            std::string::npos);
}

TEST(ConfigCluster, WhatOthersAreToldAreAddresses) {
  for (const std::string key : {"advertise", "client_address"}) {
    const std::string listen = "listen: \"127.0.0.1:7946\", " + key;
    EXPECT_EQ(cluster_fault(listen + ": \"192.0.2.1:7946\""), "ok");
    EXPECT_NE(cluster_fault(listen + ": \"192.0.2.1\"")
                  .find("cluster." + key + ": \"192.0.2.1\" is not host:port"),
              std::string::npos);
  }
}

TEST(ConfigCluster, WarnsWhenEverybodyMayJoin) {
  for (const char* open : {"10.0.0.1:7946", "0.0.0.0:7946", "[::]:7946"}) {
    const std::string listen = "listen: \"" + std::string(open) + '"';
    const auto warnings = good(listen).warnings;
    ASSERT_EQ(warnings.size(), 1u) << open;
    EXPECT_EQ(warnings[0], "f.yaml:1:19: cluster.listen: other machines can reach " +
                               std::string(open) +
                               ", and whoever connects there can join the cluster: set "
                               "cluster.secret or cluster.tls");
    EXPECT_TRUE(good(listen + ", secret: s").warnings.empty());
  }
  for (const char* closed : {"127.0.0.1:7946", "127.0.0.2:7946", "[::1]:7946", "localhost:7946"})
    EXPECT_TRUE(good("listen: \"" + std::string(closed) + '"').warnings.empty()) << closed;
}

TEST(ConfigCluster, RulesNeedAQueueThatAllNodesShare) {
  const std::string rules =
      "rules: [{id: a, type: outbound, topic: t, queue: q}]\ncluster: {listen: \"127.0.0.1:7946\"}";
  EXPECT_EQ(
      fault(rules),
      "f.yaml:1:8: rules: need RocketMQ or a connector in a cluster: each node has an embedded "
      "queue of its "
      "own, so a backend would see only a part of the messages. Hint: set rocketmq.endpoint or "
      "rocketmq.name_servers, or give each rule a connector");
  EXPECT_EQ(fault(rules + "\nrocketmq: {endpoint: \"127.0.0.1:8081\"}"), "ok");
}

class ConfigClusterTls : public testing::Test {
 protected:
  std::string with(const std::string& tls) {
    return "listen: \"10.0.0.1:7946\", tls: {" + tls + "}";
  }
  const fakes::authority ca_{"config-ca"};
  const fakes::authority::files node_ = ca_.issue("config-node");
  const std::string own_ = "certificate: " + node_.certificate + ", key: " + node_.key;
};

TEST_F(ConfigClusterTls, BothSidesShowCertificates) {
  const auto c = good(with(own_ + ", ca: " + ca_.file));
  EXPECT_TRUE(c.warnings.empty());
  const auto o = configuration::to_transport_options(c.values.cluster());
  EXPECT_TRUE(o.peers);
  EXPECT_EQ(o.kind, net::transport_kind::tls);
  ASSERT_TRUE(o.tls);
  EXPECT_EQ(o.tls->client, net::tls_options::client_certificate::required);
  EXPECT_EQ(o.tls->ca, ca_.file);
}

TEST_F(ConfigClusterTls, FaultyKeysAreNamed) {
  const std::pair<std::string, std::string> wrong[] = {
      {own_, "cluster.tls.ca: is needed to verify the peer's certificate"},
      {"ca: " + ca_.file, "cluster.tls.certificate: TLS needs a certificate"},
      {"ca: " + ca_.file, "cluster.tls.key: TLS needs a key"},
      {own_ + ", ca: /none", "cluster.tls.ca: /none cannot be read"},
      {own_ + ", ca: " + ca_.file + ", client_certificate: none",
       "cluster.tls.client_certificate: has no meaning between nodes"},
  };
  for (const auto& [tls, told] : wrong)
    EXPECT_NE(cluster_fault(with(tls)).find(told), std::string::npos) << told << '\n'
                                                                      << cluster_fault(with(tls));
}

TEST_F(ConfigClusterTls, AnExpiredCertificateIsWarnedOf) {
  const auto old = ca_.issue("config-old", -60);
  const auto warnings =
      good(with("certificate: " + old.certificate + ", key: " + old.key + ", ca: " + ca_.file))
          .warnings;
  ASSERT_EQ(warnings.size(), 1u);
  EXPECT_NE(warnings[0].find("cluster.tls.certificate: " + old.certificate + " has expired at "),
            std::string::npos);
}

}  // namespace
}  // namespace dunlin
