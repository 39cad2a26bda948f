#include "broker/config/config.hpp"

#include <gtest/gtest.h>

#include "tests/fakes/authority.hpp"

namespace dunlin {
namespace {

TEST(ConfigRules, EveryKeyReachesItsField) {
  const auto loaded = parse_config(R"(
node: {data_dir: ./somewhere}
store: {sync: never, interval_ms: 3s}
rules:
  - id: a
    type: outbound
    topic: t
    queue: q
    order: device
    acknowledge: delivered
    spool_bytes_max: 2MiB
    in_flight_max: 3
    envelope_messages_max: 4
    linger_ms: 6
    retry_min_ms: 7
    retry_max_ms: 8s
  - {id: b, type: inbound, topic: u, queue: r, unroutable: dead_letter}
  - {id: c, type: inbound, topic: u, queue: s, group: mine}
  - {id: d, type: status, group: GID_x, queue: p}
  - {id: e, type: outbound, topic: t, queue: q, format: envelope}
)",
                                   {});
  ASSERT_TRUE(loaded.ok()) << std::string(loaded.status().message());
  const auto& c = loaded->values;
  EXPECT_EQ(c.node().data_dir(), "./somewhere");
  EXPECT_EQ(c.store().sync(), proto::Store::NEVER);
  EXPECT_EQ(c.store().interval_ms(), 3000u);
  ASSERT_EQ(c.rules().size(), 5);
  const auto& a = c.rules(0);
  EXPECT_EQ(a.id() + a.topic() + a.queue() + a.group(), "atq");
  EXPECT_EQ(a.type(), proto::Rule::OUTBOUND);
  EXPECT_EQ(a.format(), proto::Rule::MESSAGE);
  EXPECT_EQ(a.order(), proto::Rule::DEVICE);
  EXPECT_EQ(a.acknowledge(), proto::Rule::DELIVERED);
  EXPECT_EQ(a.spool_bytes_max(), 2u << 20);
  EXPECT_EQ(a.in_flight_max(), 3u);
  EXPECT_EQ(a.envelope_messages_max(), 4u);
  EXPECT_EQ(a.linger_ms(), 6u);
  EXPECT_EQ(a.retry_min_ms(), 7u);
  EXPECT_EQ(a.retry_max_ms(), 8000u);
  EXPECT_EQ(c.rules(1).type(), proto::Rule::INBOUND);
  EXPECT_EQ(c.rules(1).unroutable(), proto::Rule::DEAD_LETTER);
  EXPECT_EQ(c.rules(2).group(), "mine");
  EXPECT_EQ(c.rules(3).type(), proto::Rule::STATUS);
  EXPECT_EQ(c.rules(3).group(), "GID_x");
  EXPECT_EQ(c.rules(4).format(), proto::Rule::ENVELOPE);
}

// The error of a `rocketmq.tls` section, or "ok".
std::string tls_fault(const std::string& keys) {
  const auto loaded = parse_config("rocketmq: {endpoint: \"mq.example:8081\", tls: {" + keys + "}}",
                                   {.file = "f.yaml"});
  return loaded.ok() ? "ok" : std::string(loaded.status().message());
}

TEST(ConfigRocketmq, TlsFilesAreReadAndMatched) {
  const fakes::authority ca("rocketmq-ca");
  const auto client = ca.issue("rocketmq-client"), other = ca.issue("rocketmq-other");
  const std::string pair = "certificate: " + client.certificate + ", key: " + client.key;
  EXPECT_EQ(tls_fault(""), "ok");
  EXPECT_EQ(tls_fault("ca: " + ca.file + ", server_name: mq, " + pair), "ok");
  const auto expect = [](const std::string& fault, const std::string& part) {
    EXPECT_NE(fault.find(part), std::string::npos) << fault;
  };
  expect(tls_fault("ca: ./none.pem"),
         "rocketmq.tls.ca: ./none.pem cannot be read, or holds no certificate");
  expect(tls_fault("ca: " + client.key), "rocketmq.tls.ca: " + client.key + " cannot be read");
  expect(tls_fault("certificate: " + client.certificate), "rocketmq.tls.key: TLS needs a key");
  expect(tls_fault("certificate: " + client.certificate + ", key: " + other.key),
         "rocketmq.tls.key: " + other.key + " is not the key of " + client.certificate);
}

}  // namespace
}  // namespace dunlin
