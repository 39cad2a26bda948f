// The keys of the HTTP interface: what a configuration may say, and which one commands use.
#include <gtest/gtest.h>

#include <fstream>

#include "broker/config/config.hpp"
#include "broker/config/http_keys.hpp"

namespace dunlin {
namespace {

// The error of a configuration with this `http` section, or its warnings, or "ok".
std::string said(const std::string& http) {
  const auto loaded = parse_config("http: {" + http + "}\n", {.file = "f.yaml"});
  if (!loaded.ok()) return std::string(loaded.status().message());
  return loaded->warnings.empty() ? "ok" : loaded->warnings[0];
}
std::string said_of_keys(const std::string& keys) { return said("keys: [" + keys + "]"); }

TEST(HttpKeys, HaveANameAndASecret) {
  const std::string secret = "secret: 0123456789abcdef";
  EXPECT_EQ(said_of_keys("{name: a, role: operator, " + secret + "}"), "ok");
  const std::pair<std::string, const char*> expected[] = {
      {"{" + secret + "}", "http.keys.0.name: a key needs a name"},
      {"{name: a}", "http.keys.0: a key needs a secret or a secret_file"},
      {"{name: a, secret_file: x, " + secret + "}", "http.keys.0: a key needs a secret or"},
      {"{name: a, secret: short}", "http.keys.0.secret: a secret must have 16 to 1024 characters"},
      {"{name: a, secret: REPLACE-this-by-a-random-secret}", "http.keys.0.secret: has the place"},
      {"{name: a, secret: 'with spaces in between'}",
       "http.keys.0.secret: a secret must be ASCII without spaces"},
      {"{name: a, secret_file: /no/such}",
       "http.keys.0.secret_file: the file with the secret cannot be read: No"},
      {"{name: a, " + secret + "}, {name: a, secret: 0123456789abcdeX}",
       "http.keys.1.name: another key has the name \"a\""},
      {"{name: a, " + secret + "}, {name: b, " + secret + "}",
       "http.keys.1.secret: another key has the same secret"}};
  for (const auto& [keys, wrong] : expected)
    EXPECT_NE(said_of_keys(keys).find(wrong), std::string::npos) << keys << "\n"
                                                                 << said_of_keys(keys);
}
TEST(HttpKeys, HostsAreNames) {
  EXPECT_EQ(said("hosts: [dunlin.example]"), "ok");
  EXPECT_NE(said("hosts: ['http://dunlin.example']").find("http.hosts.0"), std::string::npos);
  EXPECT_NE(said("hosts: ['dunlin.example:80']").find("http.hosts.0"), std::string::npos);
}
TEST(HttpKeys, AnAddressForOthersWithoutKeysIsWarnedOf) {
  EXPECT_EQ(
      said("address: \"0.0.0.0:8080\""),
      "f.yaml:1:17: http.address: other machines can reach 0.0.0.0:8080, but without http.keys the "
      "API accepts only local callers");
  EXPECT_EQ(said("address: \"127.0.0.1:8080\""), "ok");
  EXPECT_EQ(said("address: \"0.0.0.0:8080\", enabled: false"), "ok");
  EXPECT_EQ(said("address: \"0.0.0.0:8080\", keys: [{name: a, secret: 0123456789abcdef}]"), "ok");
}
TEST(HttpKeys, TheHealthAddressNeedsAPortOfItsOwn) {
  EXPECT_NE(said("health_address: \"127.0.0.1:8080\"").find("is taken by http.address"),
            std::string::npos);
}
TEST(HttpKeys, CommandsUseTheFirstOperator) {
  const std::string path = testing::TempDir() + "/operator.key";
  std::ofstream(path) << "fedcba9876543210\n";
  proto::Http h;
  EXPECT_EQ(*configuration::secret_for_commands(h), "");
  h.add_keys()->set_secret("0123456789abcdef");
  EXPECT_EQ(*configuration::secret_for_commands(h), "0123456789abcdef");
  auto* o = h.add_keys();
  o->set_role(proto::HttpKey::OPERATOR);
  o->set_secret_file(path);
  EXPECT_EQ(*configuration::secret_for_commands(h), "fedcba9876543210");
}

}  // namespace
}  // namespace dunlin
