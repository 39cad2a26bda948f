#include "broker/access/tokens.hpp"

#include <gtest/gtest.h>

namespace dunlin::access {
namespace {

constexpr uint64_t now_s = 1'800'000'000, now_ms = now_s * 1000;
const std::string secret = "TestSecret0123456789";

std::string made(bool subscribe, bool publish, std::vector<std::string> filters,
                 uint64_t end_s = now_s + 60) {
  return make_token({publish, subscribe, end_s, std::move(filters)}, secret);
}
tokens::fault log_in(const std::string& password) {
  return tokens().log_in(password, secret, now_ms);
}

TEST(Tokens, TheirFiltersAreTheOnlyRights) {
  tokens t;
  ASSERT_EQ(t.log_in("R|" + made(true, false, {"home/+/on", "news/#"}) + "|W|" +
                         made(true, true, {"home/lamp1/#"}),
                     secret, now_ms),
            tokens::fine);
  const rights r(t.role(), {"lamp1", "key"});
  EXPECT_TRUE(r.may_subscribe("home/+/on").allowed);
  EXPECT_TRUE(r.may_subscribe("news/1").allowed);
  EXPECT_FALSE(r.may_subscribe("home/lamp1/#").allowed) << "that one is used for publishing";
  EXPECT_TRUE(r.may_publish("home/lamp1/x", 0, false).allowed);
  EXPECT_FALSE(r.may_publish("news/1", 0, false).allowed);
}

TEST(Tokens, OneThatIsWrongRefusesAll) {
  const std::string good = made(true, true, {"a"});
  EXPECT_EQ(log_in("RW|" + good), tokens::fine);
  const std::vector<std::string> wrong{
      "",
      "R" + good,
      "R|",
      "X|" + good,
      "R|" + good + "|W|x",
      "R|" + good + "|W",
      "R|" + make_token({true, true, now_s + 60, {"a"}}, "another secret")};
  for (const auto& password : wrong) EXPECT_EQ(log_in(password), tokens::forged) << password;
  EXPECT_EQ(log_in("R|" + good + "|W|" + made(true, true, {"a"}, now_s)), tokens::expired);
  EXPECT_EQ(log_in("W|" + made(true, false, {"a"})), tokens::other_action);
}

TEST(Tokens, EveryCutAndEveryChangedCharacterIsNoticed) {
  const std::string good = made(true, true, {"a/#", "b"});
  // The last character may have bits that say nothing.
  for (size_t i = 0; i < good.size() - 4; ++i) {
    EXPECT_FALSE(read_token(good.substr(0, i), secret)) << i;
    std::string changed = good;
    changed[i] = changed[i] == 'A' ? 'B' : 'A';
    EXPECT_FALSE(read_token(changed, secret)) << i;
  }
}

TEST(Tokens, WithoutASecretNoneIsGood) {
  EXPECT_FALSE(read_token(make_token({true, true, now_s + 60, {"#"}}, ""), ""));
}

TEST(Tokens, ANewOneReplacesThatOfItsType) {
  tokens t;
  t.add("R", made(true, false, {"a"}), secret, now_ms);
  t.add("W", made(false, true, {"a"}), secret, now_ms);
  t.add("R", made(true, false, {"b"}), secret, now_ms);
  const rights r(t.role(), {"c", "k"});
  EXPECT_FALSE(r.may_subscribe("a").allowed);
  EXPECT_TRUE(r.may_subscribe("b").allowed);
  EXPECT_TRUE(r.may_publish("a", 0, false).allowed);
}

}  // namespace
}  // namespace dunlin::access
