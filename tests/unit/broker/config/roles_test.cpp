// Faults of access.roles, and what becomes of its keys. tests/e2e/access/test_rights.py checks the
// meaning of a whole configuration.
#include <gtest/gtest.h>

#include "broker/config/to_settings.hpp"

namespace dunlin {
namespace {

std::string fault(const std::string& access) {
  const auto loaded = parse_config("access: {" + access + "}\n", {.file = "f.yaml"});
  return loaded.ok() ? "ok" : std::string(loaded.status().message());
}
std::string fault_of_right(const std::string& right) {
  return fault("roles: [{name: r, topics: [{" + right + "}]}]");
}

TEST(Roles, NothingBehindTheKeyIsAFaultAndNotAnOpenNode) {
  for (const char* text : {"access:\n  roles:\n", "access: {anonymous: false, roles: }\n"}) {
    const auto loaded = parse_config(text, {.file = "f.yaml"});
    ASSERT_FALSE(loaded.ok()) << text;
    EXPECT_NE(loaded.status().message().find("access.roles: has no value"), std::string::npos);
  }
  EXPECT_EQ(fault("roles: []"), "ok");
}

TEST(Roles, EachFaultNamesItsKey) {
  const std::pair<std::string, const char*> cases[] = {
      {fault("roles: [{topics: [{filter: a}]}]"), "access.roles.0.name: a role needs a name"},
      {fault("roles: [{name: r}, {name: r}]"), "access.roles.1.name: the name \"r\" is taken"},
      {fault("users: [{name: a, password: b, role: x}], roles: [{name: default}]"),
       "access.users.0.role: there is no role \"x\""},
      {fault("users: [{name: a, password: b}], roles: [{name: x}]"),
       "access.users.0.role: there is no role \"default\""},
      {fault("users: [{name: a, password: b, role: x}]"),
       "access.users.0.role: there is no role \"x\""},
      {fault_of_right("allow: all"), "topics.0.filter: \"\" is not a topic filter"},
      {fault_of_right("filter: a/#/b"), "topics.0.filter: \"a/#/b\" is not a topic filter"},
      {fault_of_right("filter: a, allow: all, deny: all"),
       "topics.0.allow: an ACL rule must either allow or deny"},
      {fault_of_right("filter: a, allow: none"),
       "topics.0.allow: an ACL rule must either allow or deny"},
      {fault_of_right("filter: \"a/%u\", deny: all"),
       "topics.0.filter: a deny rule cannot contain a placeholder"},
      {fault_of_right("filter: $share/g/a, deny: all"),
       "topics.0.filter: a deny rule cannot name a shared subscription group"},
      {fault_of_right("filter: \"$share/%u/a\""),
       "topics.0.filter: the group of a shared subscription cannot contain a placeholder"},
      {fault_of_right("filter: a, deny: all, retain: false"),
       "topics.0.retain: applies only to an ACL rule that allows publishing"},
      {fault_of_right("filter: a, allow: subscribe, qos_max: 1"),
       "topics.0.qos_max: applies only to an ACL rule that allows publishing"},
      {fault_of_right("filter: a, allow: publsh"), "topics.0.allow: \"publsh\" is not one of"},
  };
  for (const auto& [told, expected] : cases)
    EXPECT_NE(told.find(expected), std::string::npos) << expected << "\n" << told;
}

TEST(Roles, ARightThatDeniesIsNotShownAsOneThatAllows) {
  const auto c =
      parse_config("access: {roles: [{name: r, topics: [{filter: a, deny: publish}]}]}", {});
  ASSERT_TRUE(c.ok());
  EXPECT_NE(show_config(*c).find("access.roles.0.topics.0.allow: \"none\""), std::string::npos);
}

TEST(Roles, AListenerMayRefuseWhomOthersLetIn) {
  const auto c = parse_config(R"(
listeners:
  - {name: inside, address: "127.0.0.1:1883"}
  - {name: outside, address: "127.0.0.1:1884", anonymous: false}
)",
                              {});
  ASSERT_TRUE(c.ok());
  const settings s = to_settings(c->values);
  EXPECT_TRUE(s.lets_anonymous_in("inside"));
  EXPECT_FALSE(s.lets_anonymous_in("outside"));
}

TEST(Roles, WithoutAnonymousRoleItIsToldThatSuchClientsAreRefused) {
  const auto warnings = [](const std::string& access) {
    return parse_config("access: {" + access + ", roles: [{name: default}]}", {})->warnings.size();
  };
  EXPECT_EQ(warnings("anonymous: true"), 1u);
  EXPECT_EQ(warnings("anonymous: false, users: [{name: a, password: b}]"), 0u);
}

}  // namespace
}  // namespace dunlin
