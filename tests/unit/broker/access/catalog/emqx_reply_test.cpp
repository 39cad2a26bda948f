#include "broker/access/catalog/emqx_reply.hpp"

#include <gtest/gtest.h>

#include <string>

namespace dunlin::catalog {
namespace {

// The time is 1,000 s after 1970.
std::string outcome_of(int status, const std::string& body) {
  const service_reply r = read_emqx_reply(status, body, {{"c1", "ann"}, "root"}, 1'000'000);
  if (r.kind != service_reply::decided)
    return r.kind == service_reply::invalid ? "invalid" : "outage";
  const LoginAnswer& a = r.decision.answer;
  if (!a.allow()) return "refused";
  EXPECT_EQ(a.cache_s(), 0);
  EXPECT_EQ(r.decision.has_acl, !a.topics().empty());
  if (r.decision.has_acl) return "acl";
  return (a.role().empty() ? "default" : a.role()) +
         (r.decision.expires_ms ? " until " + std::to_string(r.decision.expires_ms) : "");
}
std::string admission_with(const std::string& fields) {
  return outcome_of(200, R"({"result": "allow", )" + fields + "}");
}

TEST(EmqxReply, TheStatusDecidesFirst) {
  const std::string allow = R"({"result": "allow"})";
  EXPECT_EQ(outcome_of(200, allow), "default");
  EXPECT_EQ(outcome_of(204, ""), "default");
  for (const int status : {400, 401, 403, 404, 499})
    EXPECT_EQ(outcome_of(status, allow), "refused") << status;
  for (const int status : {201, 302, 408, 429, 500, 503})
    EXPECT_EQ(outcome_of(status, allow), "outage") << status;
}

TEST(EmqxReply, OnlyTheResultAllowAdmits) {
  for (const char* body :
       {"", "allow", "[]", "{}", R"({"result": "deny"})", R"({"result": "ignore"})",
        R"({"result": true})", R"({"result": "Allow"})", R"({"allow": true})",
        R"({"result": "deny", "is_superuser": true})", R"({"result": "deny", "result": "allow"})",
        R"({"result": "allow\u0000"})"})
    EXPECT_EQ(outcome_of(200, body), "refused") << body;
}

TEST(EmqxReply, OnlyIsSuperuserChoosesARole) {
  for (const std::string value : {"true", R"("true")", R"("1")", "1"})
    EXPECT_EQ(admission_with(R"("is_superuser": )" + value), "root") << value;
  for (const char* fields :
       {R"("is_superuser": false)", R"("is_superuser": "false")", R"("is_superuser": null)",
        R"("is_superuser": 0)", R"("is_superuser": "0")",
        R"("allow": false, "role": "root", "topics": [{"filter": "#"}], "cacheS": 60)"})
    EXPECT_EQ(admission_with(fields), "default") << fields;
}

TEST(EmqxReply, AnAclIsNeverIgnored) {
  for (const std::string acl : {"[]", "null"})
    EXPECT_EQ(admission_with(R"("acl": )" + acl), "default") << acl;
  for (const std::string acl :
       {"{}", R"({"pub": []})",
        R"([{"permission": "allow", "action": "all", "topic": "a", "qos": [0, 1, 2]}])"})
    EXPECT_EQ(admission_with(R"("acl": )" + acl), "acl") << acl;
  for (const std::string acl : {R"([{"permission": "deny"}])", R"("x")", "false"})
    EXPECT_EQ(admission_with(R"("acl": )" + acl), "invalid") << acl;
  EXPECT_EQ(admission_with(R"("is_superuser": true, "acl": {})"), "root");
}

TEST(EmqxReply, AnExpiryIsNeverIgnored) {
  EXPECT_EQ(admission_with(R"("expire_at": 1001)"), "default until 1001000");
  EXPECT_EQ(admission_with(R"("expire_at": null)"), "default");
  for (const std::string past : {"1000", "0", "-1", "-1e300"})
    EXPECT_EQ(admission_with(R"("expire_at": )" + past), "refused") << past;
  for (const std::string wrong : {R"("1001")", "true", "1800000000000", "1e300"})
    EXPECT_EQ(admission_with(R"("expire_at": )" + wrong), "invalid") << wrong;
}

}  // namespace
}  // namespace dunlin::catalog
