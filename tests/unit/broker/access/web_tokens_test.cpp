// Tokens that are wrong in every way that people have tried, and good ones of each kind of key.
#include "broker/access/web_tokens.hpp"

#include <cjose/cjose.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <cstring>
#include <initializer_list>
#include <memory>
#include <string>

namespace dunlin::access {
namespace {

constexpr int64_t now_s = 1'800'000'000;
const std::string good =
    R"({"sub":"ann","exp":1800000060,"iss":"id","aud":["x","mqtt"],"role":"backend"})";

// A key, and what it signs.
struct signer {
  explicit signer(cjose_jwk_t* k, const char* id = "k1") : key(k) {
    cjose_jwk_set_kid(key, id, strlen(id), nullptr);
  }
  ~signer() { cjose_jwk_release(key); }
  std::string json(bool with_secret) const {
    char* text = cjose_jwk_to_json(key, with_secret, nullptr);
    std::string out(text);
    free(text);
    return out;
  }
  std::string sign(const char* algorithm, const std::string& claims, const char* id = "") const {
    cjose_header_t* h = cjose_header_new(nullptr);
    cjose_header_set(h, CJOSE_HDR_ALG, algorithm, nullptr);
    if (*id) cjose_header_set(h, CJOSE_HDR_KID, id, nullptr);
    cjose_jws_t* s = cjose_jws_sign(key, h, reinterpret_cast<const uint8_t*>(claims.data()),
                                    claims.size(), nullptr);
    const char* text = nullptr;
    cjose_jws_export(s, &text, nullptr);
    std::string out(text);
    cjose_jws_release(s);
    cjose_header_release(h);
    return out;
  }
  cjose_jwk_t* key;
};

std::string key_set(std::initializer_list<std::string> keys) {
  std::string out;
  for (const auto& k : keys) out += (out.empty() ? "" : ",") + k;
  return R"({"keys":[)" + out + "]}";
}

struct WebTokens : testing::Test {
  const signer secret{cjose_jwk_create_oct_random(512, nullptr)};
  const signer ec{cjose_jwk_create_EC_random(CJOSE_JWK_EC_P_256, nullptr), "k2"};
  const signer rsa{
      cjose_jwk_create_RSA_random(2048, reinterpret_cast<const uint8_t*>("\1\0\1"), 3, nullptr),
      "k3"};
  const std::shared_ptr<const web_tokens> all = *web_tokens::make(
      key_set({secret.json(true), ec.json(false), rsa.json(false)}), {"id", "mqtt", "role"});

  std::string fault(const std::string& token) const { return all->read(token, now_s).fault; }
};

TEST_F(WebTokens, EachKindOfKeyMaySign) {
  for (const auto& token : {secret.sign("HS256", good), ec.sign("ES256", good),
                            rsa.sign("RS256", good), rsa.sign("PS256", good, "k3")}) {
    EXPECT_TRUE(web_tokens::is_one(token));
    const auto who = all->read(token, now_s);
    EXPECT_EQ(who.fault, "");
    EXPECT_EQ(who.user, "ann");
    EXPECT_EQ(who.roles, std::vector<std::string>{"backend"});
  }
}

TEST_F(WebTokens, ForgedOnesAreRefused) {
  const std::string token = secret.sign("HS256", good);
  for (size_t size = 0; size < token.size(); size += 7) EXPECT_NE(fault(token.substr(0, size)), "");
  std::string changed = token;
  changed[token.find('.') + 5] ^= 1;
  EXPECT_NE(fault(changed), "");
  EXPECT_NE(fault(secret.sign("HS256", good, "k2")), "");  // it names another key
  const signer stranger{cjose_jwk_create_oct_random(512, nullptr)};
  EXPECT_NE(fault(stranger.sign("HS256", good)), "");
  // {"alg":"none"}, with and without a signature
  const std::string claims = token.substr(token.find('.'), token.rfind('.') - token.find('.'));
  EXPECT_NE(fault("eyJhbGciOiJub25lIn0" + claims + "."), "");
  EXPECT_NE(fault("eyJhbGciOiJub25lIn0" + claims + token.substr(token.rfind('.'))), "");
  // A public key, which everybody has, as if it were a secret.
  const std::string known = rsa.json(false);
  const signer confused{cjose_jwk_create_oct_spec(reinterpret_cast<const uint8_t*>(known.data()),
                                                  known.size(), nullptr)};
  EXPECT_NE(fault(confused.sign("HS256", good, "k3")), "");
}

TEST_F(WebTokens, AnHmacOfTheWrongLengthIsRefusedBeforeItIsCompared) {
  for (const char* algorithm : {"HS256", "HS384", "HS512"}) {
    const std::string token = secret.sign(algorithm, good);
    EXPECT_EQ(fault(token), "");
    for (const std::string& wrong : {token.substr(0, token.rfind('.') + 5), token + "AAAA"})
      EXPECT_EQ(fault(wrong), "its signature has the wrong length");
  }
}

TEST_F(WebTokens, MisplacedPaddingIsRefusedBeforeItIsDecoded) {
  std::string token = secret.sign("HS256", good);
  token.insert(token.find('.') + 2, "===");
  EXPECT_EQ(fault(token), "it is malformed");
}

TEST_F(WebTokens, TheClaimsCount) {
  const auto of = [&](const std::string& claims) { return fault(secret.sign("HS256", claims)); };
  EXPECT_EQ(of(good), "");
  EXPECT_NE(of(R"({"sub":"ann","exp":1800000000,"iss":"id","aud":"mqtt"})"), "");
  EXPECT_NE(of(R"({"sub":"ann","iss":"id","aud":"mqtt"})"), "");
  EXPECT_NE(of(R"({"sub":"ann","exp":1800000060,"nbf":1800000050,"iss":"id","aud":"mqtt"})"), "");
  EXPECT_NE(of(R"({"sub":"ann","exp":1800000060,"iss":"other","aud":"mqtt"})"), "");
  EXPECT_NE(of(R"({"sub":"ann","exp":1800000060,"iss":"id","aud":"web"})"), "");
  EXPECT_NE(of(R"({"exp":1800000060,"iss":"id","aud":"mqtt"})"), "");
  EXPECT_NE(of("nonsense"), "");
}

TEST_F(WebTokens, AudienceClaimSelectsTheClaimThatNamesTheAudience) {
  const auto of = [&](const std::string& claim, const std::string& more) {
    const auto keys = *web_tokens::make(key_set({secret.json(true)}),
                                        {.audience = "mqtt", .audience_claim = claim});
    const std::string claims = R"({"sub":"ann","exp":1800000060,)" + more + "}";
    return keys->read(secret.sign("HS256", claims), now_s).fault;
  };
  EXPECT_EQ(of("azp", R"("azp":"mqtt","aud":"account")"), "");
  EXPECT_EQ(of("azp", R"("azp":"web","aud":"mqtt")"), "it is for another audience (azp)");
  EXPECT_NE(of("azp", R"("aud":"mqtt","client_id":"mqtt")"), "");
  EXPECT_EQ(of("app.ids", R"("app":{"ids":["web","mqtt"]})"), "");
  EXPECT_EQ(of("", R"("client_id":"mqtt")"), "");
  EXPECT_NE(of("", R"("client_id":"mqtt","aud":"web")"), "");
  EXPECT_NE(of("", R"("azp":"mqtt")"), "");
}

TEST_F(WebTokens, RsaKeysBelow2048BitsAreIgnored) {
  // Newer versions of cjose cannot create such a key.
  const std::string weak =
      R"({"kty":"RSA","e":"AQAB","n":")"
      "xOnHCGnMr3j-ipvKGUWkYolOhc1fEm4wbBXN_jJisQSnYonidvLoc4bShWpmlwrK9JMPl14rzISNx-YgODSKixqC"
      "36BCgjh3g0C6woDnob6RJ1zgK8Fusxe_jgTNB0Akhpqi99JLWQA7RaLuD0oYXQ6PnAArTbxQhO7-XPvJAcs"
      R"("})";
  const std::string signed_by_weak =
      "eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhbm4iLCJleHAiOjE4MDAwMDAwNjB9.XeoCP2HIlv47acMp1upH8iQrRv"
      "m1rMcpyECBd02jhxY6d_1N3Yl_9ALugQc9SF4G_ku4BJQDDaThseHLxa0vRTAMkegZSa9dLZgyyUWGQBGjcBSx88"
      "fFvNVpYEWvNBPc__k5a9k924lhmDi3EsD_HokXd7rDg517fY6r-Ux4IW8";
  EXPECT_EQ(web_tokens::make(key_set({weak}), {}).status().message(),
            "has no key for signatures: key 1 is ignored: RSA needs at least 2048 bits");
  const auto keys = *web_tokens::make(key_set({rsa.json(false), weak}), {});
  EXPECT_EQ(keys->ignored_keys().size(), 1u);
  EXPECT_EQ(keys->read(rsa.sign("RS256", good), now_s).fault, "");
  EXPECT_EQ(keys->read(signed_by_weak, now_s).fault, "it is not signed by a known key");
}

TEST_F(WebTokens, EncryptionKeysVerifyNothing) {
  const std::string token = rsa.sign("RS256", good);
  const auto rsa_with = [&](const std::string& more) { return rsa.json(false).insert(1, more); };
  for (const char* mark :
       {R"("use":"enc",)", R"("key_ops":["encrypt"],)", R"("alg":"RSA-OAEP",)"}) {
    EXPECT_FALSE(web_tokens::make(key_set({rsa_with(mark)}), {}).ok()) << mark;
    const auto keys = *web_tokens::make(key_set({rsa_with(mark), ec.json(false)}), {});
    EXPECT_EQ(keys->read(token, now_s).fault, "it is not signed by a known key") << mark;
  }
  const auto keys =
      *web_tokens::make(key_set({rsa_with(R"("use":"sig","key_ops":["verify"],)")}), {});
  EXPECT_EQ(keys->read(token, now_s).fault, "");
}

TEST(WebTokenKeys, WeakAndUnknownOnesAreFaults) {
  const signer weak{cjose_jwk_create_oct_random(128, nullptr)};
  for (const std::string& set : {std::string(), std::string("{}"), key_set({}),
                                 key_set({R"({"kty":"new"})"}), key_set({weak.json(true)})})
    EXPECT_FALSE(web_tokens::make(set, {}).ok()) << set;
}

}  // namespace
}  // namespace dunlin::access
