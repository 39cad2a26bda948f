// Signatures that the official SDKs have made, with a fixed time and nonce.
#include "broker/product/signed_call.hpp"

#include <gtest/gtest.h>

#include "broker/product/nonces.hpp"

namespace dunlin::product {
namespace {

constexpr const char* secret = "TestSecret0123456789";
constexpr int64_t now_ms = 1'767'323'045'000;  // 2026-01-02T03:04:05Z
constexpr const char* empty_hash =
    "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

struct sample {
  const char* action;
  const char* query;
  const char* body;
  const char* body_hash;
  const char* signed_headers;
  const char* signature;
};

constexpr const char* all_headers =
    "accept;host;user-agent;x-acs-action;x-acs-content-sha256;x-acs-credentials-provider;"
    "x-acs-date;x-acs-signature-nonce;x-acs-version";
constexpr const char* few_headers =
    "host;x-acs-action;x-acs-content-sha256;x-acs-date;x-acs-signature-nonce;x-acs-version";
constexpr const char* message =
    "InstanceId=mqtt-cn-test001&MqttTopic=parent%2Fp2p%2FGID_a%40%40%40dev+1&"
    "Payload=a%2Bb%2Fc%3D%3D%C3%A9%2A~";
constexpr const char* clients =
    "ClientIdList.1=GID_a%40%40%401&ClientIdList.2=GID_a%40%40%402&InstanceId=mqtt-cn-test001";
constexpr const char* identity =
    "IdentityType=USER&InstanceId=mqtt-cn-test001&Secret=s%2A~&SignMode=SIGNED&Username=u+1";

const sample version_3[] = {
    {"SendMessage", message, "", empty_hash, all_headers,
     "39063726337cf252b1ae03a83b701d8cae70fbae72118d7589066431f0d650e7"},
    {"SendMessage", message, "", empty_hash, few_headers,
     "a56706123bf88d9f764e19e7482e97de3c1d4883444f3db7fa47834cc9dad4d6"},
    {"BatchQuerySessionByClientIds", clients, "", empty_hash, all_headers,
     "932d7b8e5605bb1888e0067bbe2f8cd2c53373affb6efa8b7e0a0f16ec84a6c2"},
    {"AddCustomAuthIdentity", "", identity,
     "2b94d090f87fc54888d45caab01e308f3a032cc096edefbe8ddb87b953d845cb",
     "accept;content-type;host;user-agent;x-acs-action;x-acs-content-sha256;"
     "x-acs-credentials-provider;x-acs-date;x-acs-signature-nonce;x-acs-version",
     "9727a834d387b3fe37de69862568b2a6f8989601e76a4791a7e0b9d7303f9a02"}};

api::request request_3(const sample& s) {
  api::request r{.method = "POST", .path = "/", .raw_query = s.query};
  r.body = s.body;
  r.headers = {
      {"accept", "application/json"},
      {"host", "127.0.0.1:18880"},
      {"user-agent", "ua/1"},
      {"x-acs-action", s.action},
      {"x-acs-version", "2020-04-20"},
      {"x-acs-date", "2026-01-02T03:04:05Z"},
      {"x-acs-signature-nonce", "0123456789abcdef0123456789abcdef"},
      {"x-acs-credentials-provider", "static_ak"},
      {"x-acs-content-sha256", s.body_hash},
      {"authorization", std::string("ACS3-HMAC-SHA256 Credential=LTAI5tTestKeyId,") +
                            "SignedHeaders=" + s.signed_headers + ",Signature=" + s.signature}};
  if (*s.body != '\0') r.headers["content-type"] = "application/x-www-form-urlencoded";
  return r;
}

api::request request_1(const char* action, const char* query, const char* body,
                       const char* signature) {
  api::request r{.method = "POST", .path = "/"};
  r.raw_query = std::string("Format=json&Version=2020-04-20&Action=") + action +
                "&Timestamp=2026-01-02T03%3A04%3A05Z&SignatureNonce="
                "0123456789abcdef0123456789abcdef&SignatureMethod=HMAC-SHA1&SignatureVersion=1.0&"
                "AccessKeyId=LTAI5tTestKeyId&Signature=" +
                api::percent_encode(signature) + (*query == '\0' ? "" : "&") + query;
  r.body = body;
  if (*body != '\0') r.headers["content-type"] = "application/x-www-form-urlencoded";
  return r;
}

// The code of the fault, or "fine".
std::string checked(const api::request& r, int64_t at_ms = now_ms, const char* with = secret) {
  const auto c = read_call(r);
  if (!c) return "unreadable";
  const auto wrong = check(*c, r, with, at_ms);
  return wrong ? wrong->code : "fine";
}

TEST(Signature, TheSdksVersion3IsAccepted) {
  for (const auto& s : version_3) {
    EXPECT_EQ(checked(request_3(s)), "fine") << s.action;
    EXPECT_EQ(read_call(request_3(s))->action, s.action);
  }
}
TEST(Signature, TheSdksVersion1IsAccepted) {
  EXPECT_EQ(checked(request_1("SendMessage", message, "", "bQkj7ngCuaPXsW7bWq3UdYMGJqg=")), "fine");
  EXPECT_EQ(checked(request_1("BatchQuerySessionByClientIds", clients, "",
                              "R/WoUW1gFvDyBqUZpxq0FLGgd/8=")),
            "fine");
  EXPECT_EQ(
      checked(request_1("AddCustomAuthIdentity", "", identity, "PPO3uRu79o55I8k+JmykS7NzLj4=")),
      "fine");
}
TEST(Signature, OneChangedByteIsFound) {
  for (const auto& s : version_3) {
    for (const auto& [name, value] : request_3(s).headers) {
      if (std::string(s.signed_headers).find(name) == std::string::npos) continue;
      auto r = request_3(s);
      r.headers[name].back() ^= 1;
      EXPECT_NE(checked(r), "fine") << name;
    }
    auto r = request_3(s);
    (r.raw_query.empty() ? r.body : r.raw_query).back() ^= 1;
    EXPECT_EQ(checked(r), "SignatureDoesNotMatch");
    EXPECT_EQ(checked(request_3(s), now_ms, "TestSecret0123456788"), "SignatureDoesNotMatch");
  }
  auto old = request_1("SendMessage", message, "", "bQkj7ngCuaPXsW7bWq3UdYMGJqg=");
  old.raw_query.back() ^= 1;
  EXPECT_EQ(checked(old), "SignatureDoesNotMatch");
}
TEST(Signature, WhatIsMissingOrTooOldIsTold) {
  const auto good = request_3(version_3[0]);
  EXPECT_EQ(checked(good, now_ms + clock_difference_ms_max), "fine");
  EXPECT_EQ(checked(good, now_ms + clock_difference_ms_max + 1), "InvalidTimeStamp.Expired");
  EXPECT_EQ(checked(good, now_ms - clock_difference_ms_max - 1), "InvalidTimeStamp.Expired");
  EXPECT_EQ(checked(good, now_ms, ""), "InvalidAccessKeyId.NotFound");
  EXPECT_EQ(checked({.method = "POST", .path = "/"}), "MissingSignature");
  EXPECT_EQ(checked({.method = "POST", .path = "/", .raw_query = "a=%z"}), "unreadable");
  auto r = good;
  r.headers["authorization"] =
      "ACS3-HMAC-SHA256 Credential=LTAI5tTestKeyId,SignedHeaders=host,Signature=00";
  EXPECT_EQ(checked(r), "IncompleteSignature");
  r = good;
  std::string& names = r.headers["authorization"];
  names.insert(names.find("host;"), "host;");
  EXPECT_EQ(checked(r), "IncompleteSignature");
}

TEST(Nonces, ARequestCountsOnce) {
  nonces seen(3);
  EXPECT_EQ(seen.take("k", "1", now_ms), nonces::fresh);
  EXPECT_EQ(seen.take("k", "1", now_ms + 1), nonces::used);
  EXPECT_EQ(seen.take("other", "1", now_ms), nonces::fresh);
  EXPECT_EQ(seen.take("k", "2", now_ms), nonces::fresh);
  EXPECT_EQ(seen.take("k", "3", now_ms), nonces::full);
  EXPECT_GT(seen.wait_ms(now_ms), 0);
  // It is known for as long as its date may be right, and then there is room again.
  EXPECT_EQ(seen.take("k", "1", now_ms + 2 * clock_difference_ms_max), nonces::used);
  EXPECT_EQ(seen.take("k", "1", now_ms + 4 * clock_difference_ms_max), nonces::fresh);
}

TEST(Nonces, RequestsGoOnAtTheRateThatFitsIntoHalfAnHour) {
  nonces seen(1801);
  for (int64_t s = 0; s < 10'000; ++s)
    ASSERT_EQ(seen.take("k", std::to_string(s), now_ms + s * 1000), nonces::fresh) << s;
}

}  // namespace
}  // namespace dunlin::product
