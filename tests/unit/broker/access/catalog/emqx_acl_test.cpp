// The forms of `acl` that EMQX documents, and which of them the node accepts.
#include "broker/access/catalog/emqx_acl.hpp"

#include <gtest/gtest.h>

#include <string>

namespace dunlin::catalog {
namespace {

// "+publish a, -all b", or the error.
std::string translation_of(const std::string& acl, const core::topic_user& who = {"c1", "ann"}) {
  const auto topics = read_emqx_acl(acl, who);
  if (!topics.ok()) return std::string(topics.status().message());
  std::string text;
  for (const Right& r : *topics) {
    if (r.filter() == rule_without_effect().filter()) return "nothing";
    text += (text.empty() ? "" : ", ") + (r.deny().empty() ? '+' + r.allow() : '-' + r.deny()) +
            ' ' + r.filter();
  }
  return text;
}

std::string rule_of(const std::string& permission, const std::string& action,
                    const std::string& topic, const std::string& more = "") {
  return R"({"permission":")" + permission + R"(","action":")" + action + R"(","topic":")" + topic +
         '"' + more + '}';
}

void expect_refusal(const std::string& before, const std::string& rule,
                    const core::topic_user& who = {"c1", "ann"}) {
  const std::string error = translation_of('[' + before + rule + ']', who);
  EXPECT_TRUE(error.starts_with("the acl rule " + rule)) << error;
}

TEST(EmqxAcl, TakesTheOlderObject) {
  EXPECT_EQ(translation_of(
                R"({"pub": ["a/${username}", "eq b"], "sub": ["c/${clientid}/#"], "all": ["d"]})"),
            "+publish a/%u, +publish b, +subscribe c/%c/#, +all d");
  for (const char* acl : {"{}", R"({"pub": []})", R"({"publish": ["a"]})", "[]"})
    EXPECT_EQ(translation_of(acl), "nothing") << acl;
}

TEST(EmqxAcl, TakesPlainRulesAndAFinalDenialOfEverything) {
  EXPECT_EQ(
      translation_of('[' + rule_of("deny", "pub", "a/${clientid}/key") + ',' +
                     rule_of("allow", "all", "a/#", R"(,"qos":[0,1,2],"retain":null)") + ',' +
                     R"({"permission": "allow", "action": "sub", "topics": ["b", "c"]},)" +
                     rule_of("deny", "publish", "b") + ',' + rule_of("deny", "all", "#") + ']'),
      "-publish a/c1/key, +all a/#, +subscribe b, +subscribe c, -publish b");
  EXPECT_EQ(translation_of('[' + rule_of("deny", "all", "#") + ']'), "nothing");
}

TEST(EmqxAcl, IsToldFromOtherClaimsOfThatName) {
  for (const std::string& acl : std::initializer_list<std::string>{
           "[]", "{}", R"({"sub":["a"]})", '[' + rule_of("allow", "all", "a") + ']',
           '[' + rule_of("Deny", "all", "a") + ']',
           "[1," + rule_of("deny", "pub", "a", R"(,"qos":1)") + ']'})
    EXPECT_TRUE(is_emqx_acl(acl)) << acl;
  EXPECT_TRUE(is_emqx_acl(R"({"pub":null,"sub":null,"all":null})"));
  for (const char* acl : {"true", R"("admin")", R"(["read"])", R"({"sub":"ann"})",
                          R"({"paths":{"/a":{}}})", R"([{"permission":"allow","resource":"a"}])"})
    EXPECT_FALSE(is_emqx_acl(acl)) << acl;
}

TEST(EmqxAcl, RefusesConditions) {
  for (const char* more :
       {R"(,"qos":[1])", R"(,"qos":0)", R"(,"retain":true)", R"(,"retain":false)",
        R"(,"clientid_re":"^c")", R"(,"username_re":"^a")", R"(,"ipaddr":"10.0.0.0/8")",
        R"(,"zone":"z")", R"(,"zone_re":"z")", R"(,"listener":"l")", R"(,"listener_re":"l")"})
    for (const char* permission : {"allow", "deny"})
      expect_refusal("", rule_of(permission, "all", "a", more));
}

TEST(EmqxAcl, RefusesTopicsWithoutAnEquivalent) {
  for (const char* topic : {"eq a/#", "eq a/${clientid}", "a/${cert_common_name}", "a/${zone}",
                            "a/${client_attrs.x}", "a/%c", "a/#/b", "", "$share/g/a", "$delayed/#"})
    for (const char* permission : {"allow", "deny"})
      expect_refusal("", rule_of(permission, "all", topic));
  expect_refusal("", rule_of("Allow", "all", "a"));
  expect_refusal("", rule_of("allow", "read", "a"));
  for (const char* acl : {"true", R"("a")", R"({"pub": "a"})", R"({"pub": [1]})", "[1]"})
    EXPECT_TRUE(translation_of(acl).starts_with("the acl")) << acl;
}

TEST(EmqxAcl, RefusesRulesThatWouldMeanSomethingElseInAnyOrder) {
  expect_refusal(rule_of("allow", "all", "a/#") + ',', rule_of("deny", "sub", "a/key"));
  expect_refusal(rule_of("allow", "pub", "a/${username}") + ',', rule_of("deny", "all", "+/ann"));
  expect_refusal(rule_of("deny", "all", "#") + ',', rule_of("allow", "sub", "$SYS/#"));
}

TEST(EmqxAcl, AValueIsNeverAFilter) {
  for (const char* client_id : {"#", "+", "a/b", "%u", ""}) {
    EXPECT_EQ(translation_of(R"({"all": ["a/${clientid}"]})", {client_id, "ann"}), "nothing");
    expect_refusal("", rule_of("deny", "all", "a/${clientid}"), {client_id, "ann"});
  }
}

}  // namespace
}  // namespace dunlin::catalog
