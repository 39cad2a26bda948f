#include "broker/access/product_keys.hpp"

#include <gtest/gtest.h>

namespace dunlin::access {
namespace {

// Computed with openssl; the key is not a real one.
constexpr const char *key = "LTAI5tTestKeyId", *secret = "TestSecret0123456789";
constexpr const char *client = "GID_test@@@device001", *signature = "0dBLWBj/UbvWOCnMy3MB2XUL/QQ=";

TEST(ProductKeys, TheSignatureOfTheClientIdIsThePassword) {
  product_keys k({"home"});
  k.add(key, secret);
  const auto right = [&](std::string_view user, std::string_view id, std::string_view password) {
    const auto l = parse_product_login(user);
    return l && k.is_signature(l->key, id, password);
  };
  const std::string user = std::string("Signature|") + key + "|mqtt-cn-test001";
  EXPECT_TRUE(right(user, client, signature));
  EXPECT_FALSE(right(user, "GID_test@@@device002", signature));
  EXPECT_FALSE(right(user, client, "0dBLWBj/UbvWOCnMy3MB2XUL/QR="));
  EXPECT_FALSE(right(user, client, ""));
  EXPECT_FALSE(right("Signature|other|mqtt-cn-test001", client, sign("", client)));
}

TEST(ProductKeys, OtherUserNamesAreNoSuchLogin) {
  for (const char* name : {"", "lamp1", "Signature", "Signature|a", "Signature|a|b|c",
                           "signature|a|b", "|a|b", "x|a|b"})
    EXPECT_FALSE(parse_product_login(name)) << name;
}

TEST(ProductKeys, ItsClientsMayUseItsTopics) {
  const rights r(product_keys({"home", "sensors"}).role(), {client, key});
  EXPECT_TRUE(r.may_publish("home/a/b", 1, false).allowed);
  EXPECT_TRUE(r.may_publish("sensors", 1, false).allowed);
  EXPECT_TRUE(r.may_subscribe("home/#").allowed);
  EXPECT_FALSE(r.may_subscribe("#").allowed);
  EXPECT_FALSE(r.may_publish("homes/a", 1, false).allowed);
  EXPECT_TRUE(r.role().ends_connection());
}

}  // namespace
}  // namespace dunlin::access
