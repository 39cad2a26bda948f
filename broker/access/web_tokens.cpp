#include "broker/access/web_tokens.hpp"

#include <absl/strings/escaping.h>
#include <cjose/cjose.h>
#include <jansson.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <utility>

#include "base/crypto.hpp"
#include "base/json_limits.hpp"
#include "base/read_at_most.hpp"
#include "base/stable_hash.hpp"

namespace dunlin::access {

namespace {

template <class T, auto release>
struct releaser {
  void operator()(T* p) const { release(p); }
};
using json = std::unique_ptr<json_t, releaser<json_t, json_decref>>;
using signature = std::unique_ptr<cjose_jws_t, releaser<cjose_jws_t, cjose_jws_release>>;

using edwards_key = std::unique_ptr<EVP_PKEY, releaser<EVP_PKEY, EVP_PKEY_free>>;

constexpr json_limits key_set_limits{.bytes_max = 1 << 20, .values_max = 100'000};

// Integers are read as doubles, since a claim may have any size.
json parse(std::string_view text, const json_limits& limits = json_token_limits,
           json_error_t* error = nullptr) {
  if (exceeded_json_limit(text, limits)) return nullptr;
  constexpr size_t flags = JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL;
  return json(json_loadb(text.data(), text.size(), flags, error));
}

// Empty: it is not base64url.
std::string from_base64url(std::string_view text) {
  std::string out;
  return absl::WebSafeBase64Unescape({text.data(), text.size()}, &out) ? out : std::string();
}

// cjose aborts the process on padding in the wrong place, so it gets nothing that fails this.
bool has_valid_padding(std::string_view text) {
  const size_t end = std::min(text.find('='), text.size());
  return end % 4 != 1 && text.find_first_not_of('=', end) == text.npos;
}

// A name may contain dots itself, as "https://example.com/roles" does. So the whole path is tried
// as a name first.
const json_t* claim_at(const json_t* object, const std::string& path) {
  if (const json_t* found = json_object_get(object, path.c_str())) return found;
  for (size_t dot = path.find('.'); dot != std::string::npos; dot = path.find('.', dot + 1))
    if (const json_t* inner = json_object_get(object, path.substr(0, dot).c_str()))
      if (const json_t* found = claim_at(inner, path.substr(dot + 1))) return found;
  return nullptr;
}

// Empty: the object has no such text.
std::string text_of(const json_t* object, const char* name) {
  const json_t* value = json_object_get(object, name);
  return json_is_string(value) ? std::string(json_string_value(value), json_string_length(value))
                               : "";
}

bool names(const json_t* audience, const std::string& wanted) {
  if (json_is_string(audience)) return json_string_value(audience) == wanted;
  for (size_t i = 0; i < json_array_size(audience); ++i)
    if (const json_t* one = json_array_get(audience, i);
        json_is_string(one) && json_string_value(one) == wanted)
      return true;
  return false;
}

// Whether a key of this kind may have made such a signature. "none" fits no key.
bool fits(const cjose_jwk_t* key, const std::string& algorithm) {
  constexpr size_t secret_bits_min = 256;
  const std::string_view family = std::string_view(algorithm).substr(0, 2);
  switch (cjose_jwk_get_kty(key, nullptr)) {
    case CJOSE_JWK_KTY_RSA:
      return family == "RS" || family == "PS";
    case CJOSE_JWK_KTY_OCT:
      return family == "HS" && cjose_jwk_get_keysize(key, nullptr) >= secret_bits_min;
    case CJOSE_JWK_KTY_EC: {
      const auto curve = cjose_jwk_EC_get_curve(key, nullptr);
      return (algorithm == "ES256" && curve == CJOSE_JWK_EC_P_256) ||
             (algorithm == "ES384" && curve == CJOSE_JWK_EC_P_384) ||
             (algorithm == "ES512" && curve == CJOSE_JWK_EC_P_521);
    }
  }
  return false;
}

bool has_valid_numbers(const json_t* key) {
  constexpr std::array names{"k", "n", "e", "x", "y", "d", "p", "q", "dp", "dq", "qi"};
  return std::ranges::all_of(names,
                             [key](const char* n) { return has_valid_padding(text_of(key, n)); });
}

bool is_for_signatures(const json_t* key) {
  const std::string use = text_of(key, "use"), algorithm = text_of(key, "alg");
  const json_t* const operations = json_object_get(key, "key_ops");
  return (use.empty() || use == "sig") && (!operations || names(operations, "verify")) &&
         !algorithm.starts_with("RSA") && !algorithm.starts_with("ECDH");
}

// RFC 8037, which cjose does not implement.
edwards_key to_edwards_key(const json_t* key) {
  const std::string curve = text_of(key, "crv"), x = from_base64url(text_of(key, "x"));
  if (text_of(key, "kty") != "OKP" || (curve != "Ed25519" && curve != "Ed448")) return nullptr;
  return edwards_key(
      EVP_PKEY_new_raw_public_key(curve == "Ed448" ? EVP_PKEY_ED448 : EVP_PKEY_ED25519, nullptr,
                                  reinterpret_cast<const unsigned char*>(x.data()), x.size()));
}

bool edwards_signed(EVP_PKEY* key, std::string_view text, const std::string& proof) {
  const std::unique_ptr<EVP_MD_CTX, releaser<EVP_MD_CTX, EVP_MD_CTX_free>> c(EVP_MD_CTX_new());
  return EVP_DigestVerifyInit(c.get(), nullptr, nullptr, nullptr, key) == 1 &&
         EVP_DigestVerify(c.get(), reinterpret_cast<const unsigned char*>(proof.data()),
                          proof.size(), reinterpret_cast<const unsigned char*>(text.data()),
                          text.size()) == 1;
}

// Identifies the key by its value, since "kid" is optional and may be reused.
uint64_t fingerprint_of_jwk(const json_t* key) {
  std::string value;
  for (const char* name : {"k", "n", "e", "x", "y"}) value += text_of(key, name) + '.';
  return stable_hash(crypto::hmac_sha256(value, "fingerprint"));
}

// Why a key for signatures cannot be used; null: it can.
const char* flaw_of(json_t* jwk, const cjose_jwk_t* key, bool public_only) {
  constexpr size_t rsa_bits_min = 2048;  // RFC 7518, 3.3
  // Newer versions of cjose do not import a weak key.
  const size_t bits =
      key ? cjose_jwk_get_keysize(key, nullptr) : 8 * from_base64url(text_of(jwk, "n")).size();
  if (text_of(jwk, "kty") == "RSA" && bits > 0 && bits < rsa_bits_min)
    return "RSA needs at least 2048 bits";
  if (!key) return "its type is not supported, or it is malformed";
  const auto type = cjose_jwk_get_kty(key, nullptr);
  if (type == CJOSE_JWK_KTY_OCT && public_only) return "a published key must not be a secret";
  return nullptr;
}

}  // namespace

struct web_tokens::key {
  std::string id, algorithm;  // empty: it names none
  std::unique_ptr<cjose_jwk_t, releaser<cjose_jwk_t, cjose_jwk_release>> what;
  edwards_key edwards;  // instead of `what`
  uint64_t fingerprint = 0;
};

web_tokens::web_tokens(options o) : options_(std::move(o)) {}
web_tokens::~web_tokens() = default;

absl::StatusOr<std::shared_ptr<const web_tokens>> web_tokens::make(const std::string& key_set,
                                                                   options o) {
  if (const auto over = exceeded_json_limit(key_set, key_set_limits))
    return absl::InvalidArgumentError(*over);
  json_error_t error{};  // its text may quote a secret key
  const json all = parse(key_set, key_set_limits, &error);
  if (!all)
    return absl::InvalidArgumentError("is not a valid JSON Web Key Set: invalid JSON at line " +
                                      std::to_string(error.line) + ", column " +
                                      std::to_string(error.column));
  const json_t* keys = json_object_get(all.get(), "keys");
  if (!json_is_array(keys)) return absl::InvalidArgumentError("is not a valid JSON Web Key Set");
  const std::shared_ptr<web_tokens> made(new web_tokens(std::move(o)));
  for (size_t i = 0; i < json_array_size(keys); ++i) {
    json_t* const one = json_array_get(keys, i);
    if (!is_for_signatures(one)) continue;
    key k{text_of(one, "kid"), text_of(one, "alg"), nullptr, to_edwards_key(one),
          fingerprint_of_jwk(one)};
    if (!k.edwards && has_valid_numbers(one)) k.what.reset(cjose_jwk_import_json(one, nullptr));
    if (const char* flaw =
            k.edwards ? nullptr : flaw_of(one, k.what.get(), made->options_.public_keys_only)) {
      made->ignored_.push_back("key " + std::to_string(i + 1) + " is ignored: " + flaw);
      continue;
    }
    if (k.what && cjose_jwk_get_kty(k.what.get(), nullptr) == CJOSE_JWK_KTY_OCT &&
        !fits(k.what.get(), "HS256"))
      return absl::InvalidArgumentError("has a secret key of less than 32 bytes");
    made->keys_.push_back(std::move(k));
  }
  if (made->keys_.empty() && !made->options_.may_be_empty)
    return absl::InvalidArgumentError("has no key for signatures" +
                                      (made->ignored_.empty() ? "" : ": " + made->ignored_[0]));
  return made;
}

bool web_tokens::empty() const { return keys_.empty(); }

bool web_tokens::has_key(uint64_t fingerprint) const {
  return std::ranges::find(keys_, fingerprint, &key::fingerprint) != keys_.end();
}

bool web_tokens::is_one(std::string_view password) {
  if (std::ranges::count(password, '.') != 2) return false;
  if (password.starts_with("eyJ")) return true;  // {"
  return json_is_object(parse(from_base64url(password.substr(0, password.find('.')))).get());
}

web_tokens::holder web_tokens::read(std::string_view token, int64_t now_s) const {
  if (std::ranges::count(token, '.') != 2) return {"it is malformed"};
  const size_t first = token.find('.'), last = token.rfind('.');
  for (const std::string_view part :
       {token.substr(0, first), token.substr(first + 1, last - first - 1), token.substr(last + 1)})
    if (!has_valid_padding(part)) return {"it is malformed"};
  const json header = parse(from_base64url(token.substr(0, first)));
  const std::string proof = from_base64url(token.substr(last + 1));
  if (!header || proof.empty()) return {"it is malformed"};
  const std::string algorithm = text_of(header.get(), "alg"), id = text_of(header.get(), "kid");
  if (json_object_get(header.get(), "crit")) return {"it has unsupported extensions"};
  // cjose 0.6.2 compares an HMAC before it compares the lengths, and reads beyond a short one.
  if (algorithm.starts_with("HS") && algorithm != "HS" + std::to_string(proof.size() * 8))
    return {"its signature has the wrong length"};
  const auto has_signed = [&](const key& k) {
    if (!id.empty() && !k.id.empty() && id != k.id) return false;
    if (!k.algorithm.empty() && k.algorithm != algorithm) return false;
    if (k.edwards)
      return algorithm.starts_with("Ed") &&
             edwards_signed(k.edwards.get(), token.substr(0, last), proof);
    if (!fits(k.what.get(), algorithm)) return false;
    // RFC 7518, 3.4: an ECDSA signature is two numbers of the curve's size.
    const size_t number_bytes = (cjose_jwk_get_keysize(k.what.get(), nullptr) + 7) / 8;
    if (algorithm.starts_with("ES") && proof.size() != 2 * number_bytes) return false;
    const signature s(cjose_jws_import(token.data(), token.size(), nullptr));
    return s && cjose_jws_verify(s.get(), k.what.get(), nullptr);
  };
  if (const auto signer = std::ranges::find_if(keys_, has_signed); signer != keys_.end()) {
    holder who = read_claims(from_base64url(token.substr(first + 1, last - first - 1)), now_s);
    who.key_fingerprint = signer->fingerprint;
    return who;
  }
  return {.fault = "it is not signed by a known key",
          .key_is_unknown = id.empty() || std::ranges::find(keys_, id, &key::id) == keys_.end()};
}

web_tokens::holder web_tokens::read_claims(std::string_view text, int64_t now_s) const {
  constexpr int64_t clocks_differ_s = 10;
  const json claims = parse(text);
  const json_t* const end = json_object_get(claims.get(), "exp");
  const json_t* const begin = json_object_get(claims.get(), "nbf");
  if (!json_is_number(end)) return {"it has no expiry (exp)"};
  if (json_number_value(end) <= static_cast<double>(now_s)) return {"it has expired"};
  if (begin && !(json_number_value(begin) <= static_cast<double>(now_s + clocks_differ_s)))
    return {"it is not valid yet (nbf)"};
  if (!options_.issuer.empty() && text_of(claims.get(), "iss") != options_.issuer)
    return {"it is from another issuer (iss)"};
  std::string audience_claim = options_.audience_claim;
  if (audience_claim.empty())
    audience_claim =
        json_object_get(claims.get(), "aud") || !json_object_get(claims.get(), "client_id")
            ? "aud"
            : "client_id";
  if (!options_.audience.empty() &&
      !names(claim_at(claims.get(), audience_claim), options_.audience))
    return {"it is for another audience (" + audience_claim + ")"};

  holder who;
  who.issuer = text_of(claims.get(), "iss");
  if (const json_t* user = claim_at(claims.get(), options_.user_claim); json_is_string(user))
    who.user = json_string_value(user);
  if (who.user.empty()) return {"it names no user (" + options_.user_claim + ")"};
  const json_t* const role = claim_at(claims.get(), options_.role_claim);
  who.roles_are_list = json_is_array(role);
  if (json_is_string(role))
    who.roles.emplace_back(json_string_value(role));
  else if (role && !who.roles_are_list && !json_is_null(role))
    return {"its role claim is neither a string nor a list"};
  for (size_t i = 0; i < json_array_size(role); ++i)
    if (const char* name = json_string_value(json_array_get(role, i))) who.roles.emplace_back(name);
  const std::string acl_claim = options_.acl_claim.value_or("acl");
  if (const json_t* acl = claim_at(claims.get(), acl_claim);
      !acl_claim.empty() && acl && !json_is_null(acl))
    who.acl = json_text(acl);
  constexpr double year_3000_s = 32'503'680'000;
  who.expires_ms = static_cast<uint64_t>(std::min(json_number_value(end), year_3000_s) * 1000);
  return who;
}

std::string json_text(const json_t* value) {
  constexpr size_t flags = JSON_COMPACT | JSON_ENCODE_ANY;
  std::string text(json_dumpb(value, nullptr, 0, flags), '\0');
  json_dumpb(value, text.data(), text.size(), flags);
  return text;
}

absl::StatusOr<std::shared_ptr<const web_tokens>> load_web_tokens(const std::string& file,
                                                                  web_tokens::options o) {
  std::ifstream in(file);
  const auto text = read_at_most(in, key_set_limits.bytes_max);
  if (!in.is_open() || in.bad()) return absl::NotFoundError(file + " cannot be read");
  if (!text) return absl::InvalidArgumentError(file + " is larger than 1 MiB");
  auto made = web_tokens::make(*text, std::move(o));
  if (!made.ok())
    return absl::InvalidArgumentError(file + " " + std::string(made.status().message()));
  return made;
}

}  // namespace dunlin::access
