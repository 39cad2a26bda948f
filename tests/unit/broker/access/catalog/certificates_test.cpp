#include "broker/access/catalog/certificates.hpp"

#include <gtest/gtest.h>

#include <thread>

namespace dunlin::catalog {
namespace {

constexpr const char* registry_ca = R"(-----BEGIN CERTIFICATE-----
MIIBLjCB4aADAgECAhRUdfRaMc8bcxFov/syIINjt1bVczAFBgMrZXAwDTELMAkG
A1UEAwwCY2EwHhcNMjYxMjI4MTkxMDExWhcNMjcwMTI3MTkxMDExWjANMQswCQYD
VQQDDAJjYTAqMAUGAytlcAMhAOegledoRaBDIwIKMZcqdFaaKqRWecCwvdVbQ3yh
g9/jo1MwUTAdBgNVHQ4EFgQUXvUpzpfrimOSA8ANmn075qyoGXQwHwYDVR0jBBgw
FoAUXvUpzpfrimOSA8ANmn075qyoGXQwDwYDVR0TAQH/BAUwAwEB/zAFBgMrZXAD
QQAOvF1ZVnOMa8rw/5NlATZ5MtJ5v2cdlO+hid6V1LmV0h2IxTpnkoUR8/W+hZYc
LkDUCPZf9HSAQJmJBqcRnqoD
-----END CERTIFICATE-----
)";

class CertificateCount : public testing::Test {
 protected:
  static constexpr int64_t now_ms = 1'000'000, far_ms = 1'000'000'000'000;

  CertificateCount() {
    Item ca;
    ca.set_key(std::string(authority_kind) + "ca");
    ca.mutable_authority()->set_certificate(registry_ca);
    ca.set_revoked(false);
    registry.apply(ca);
    add("renewed", now_ms - 1);
    add("renewed", far_ms);
    add("expiring", now_ms - 1);
    add("expiring", now_ms + 1);
    add("expired", now_ms - 1);
  }

  void add(const std::string& subject, int64_t not_after_ms) {
    Item item;
    item.set_key(key_of_certificate(certificate_kind, "ca", std::to_string(++serial)));
    item.set_certificate("content");
    item.set_subject(subject);
    item.set_not_after_ms(not_after_ms);
    item.set_revoked(false);
    registry.apply(item);
  }
  certificates::census count() const { return registry.count(now_ms).at(0); }

  certificates registry;
  int serial = 100'000;
};

TEST_F(CertificateCount, TakesTheLatestOfEachSubject) {
  EXPECT_EQ(count().expiring, 1);
  EXPECT_EQ(count().expired, 1);
  EXPECT_EQ(registry.list({.expiring = true}, now_ms).certificates_size(), 2);
}

TEST_F(CertificateCount, OfALargeRegistryRunsInTheBackground) {
  for (size_t n = 0; n < certificates::counted_at_once_max; ++n) add("lasting", far_ms);
  const auto first = count();
  EXPECT_EQ(first.registered, 10'005);
  EXPECT_EQ(first.expired, 0);
  while (count().expired == 0) std::this_thread::yield();
  EXPECT_EQ(count().expiring, 1);
}

}  // namespace
}  // namespace dunlin::catalog
