#include "broker/access/catalog/simple_login_answer.hpp"

#include <gtest/gtest.h>

namespace dunlin::catalog {
namespace {

TEST(SimpleAdmission, HasItsRoleAndCacheTime) {
  const LoginAnswer a =
      read_simple_login_answer(R"({"cacheS":60,"allow":true,"role":"r"})").value_or(LoginAnswer());
  EXPECT_TRUE(a.allow());
  EXPECT_EQ(a.role(), "r");
  EXPECT_EQ(a.cache_s(), 60u);
  EXPECT_TRUE(read_simple_login_answer(R"({"allow": true})"));
}

TEST(SimpleAdmission, LeavesEverythingElseToTheCaller) {
  for (const char* body :
       {"", "[]", "{}", R"({"allow":false})", R"({"allow":1})", R"({"allow":false,"allow":true})",
        R"({"allow":true,"topics":[]})", R"({"allow":true,"topics":[],"other":1})",
        R"({"allow":true,"role":7})", R"({"allow":true,"role":"a\u0000b"})",
        R"({"allow":true,"cacheS":-1})", R"({"allow":true,"cache_s":1})"})
    EXPECT_FALSE(read_simple_login_answer(body)) << body;
}

}  // namespace
}  // namespace dunlin::catalog
