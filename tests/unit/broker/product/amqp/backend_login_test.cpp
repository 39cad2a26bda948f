#include "broker/product/amqp/backend_login.hpp"

#include <gtest/gtest.h>

#include "base/crypto.hpp"

namespace dunlin::amqp {
namespace {

settings some_settings() {
  settings s;
  auto keys = std::make_shared<access::product_keys>(std::vector<std::string>{"home"});
  keys->add("LTAI5tTestKeyId", "TestSecret0123456789");
  s.product = keys;
  auto users = std::make_shared<access::user_table>("secret");
  users->add_password("meter-user", "cust0m-Secret");
  s.users = users;
  return s;
}

// Recorded from the official SDK.
const event::log_in recorded{"MDptcXR0LWNuLXRlc3QwMDE6TFRBSTV0VGVzdEtleUlk",
                             "sVwo2vAU8TlU9IwC17eWP1kBFtA=", "1700000000000", false};

TEST(AmqpLogin, TheSdksSignatureIsRightAndMayUseTheTopicsOfTheProduct) {
  const auto who = log_in(recorded, some_settings());
  ASSERT_TRUE(who);
  EXPECT_EQ(who->name, "LTAI5tTestKeyId");
  EXPECT_TRUE(who->may_publish("home/p2p/GID@@@1"));
  EXPECT_TRUE(who->may_read("home/#"));
  EXPECT_FALSE(who->may_publish("other/x"));
  EXPECT_FALSE(who->may_read("other/#"));
}

TEST(AmqpLogin, OneChangedByteIsRefused) {
  for (auto part : {&event::log_in::user, &event::log_in::password, &event::log_in::sign_key})
    for (size_t i = 0; i < (recorded.*part).size(); ++i) {
      auto l = recorded;
      char& c = (l.*part)[i];
      c = c == 'A' ? 'B' : 'A';
      const auto who = log_in(l, some_settings());
      if (part == &event::log_in::user && who)
        EXPECT_LT(i, 24u) << "only the instance, which is not signed";
      else
        EXPECT_FALSE(who) << i;
    }
  EXPECT_FALSE(log_in({}, some_settings()));
  EXPECT_FALSE(log_in(recorded, settings{}));
}

TEST(AmqpLogin, WithCustomAuthItIsAUser) {
  event::log_in l{crypto::to_base64("0:mqtt-cn-test001:meter-user"),
                  access::sign("cust0m-Secret", "1700000000000"), "1700000000000", true};
  const auto who = log_in(l, some_settings());
  ASSERT_TRUE(who);
  EXPECT_EQ(who->name, "meter-user");
  l.custom = false;
  EXPECT_FALSE(log_in(l, some_settings()));
}

}  // namespace
}  // namespace dunlin::amqp
