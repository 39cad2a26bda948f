#include "broker/access/password_hash.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <crypt.h>
#include <openssl/evp.h>

#include <charconv>
#include <memory>
#include <optional>

#include "base/crypto.hpp"
#include "base/hex.hpp"

namespace dunlin::access {

namespace {

constexpr size_t sha512_bytes = 64;

// Mosquitto's "$7$ITERATIONS$SALT$HASH" is PBKDF2, and its "$6$SALT$HASH" one SHA-512. crypt(3) has
// other forms by the same numbers.
struct mosquitto_hash {
  int iterations = 0;  // 0: one SHA-512
  std::string salt, hash;
};

std::optional<mosquitto_hash> parse_mosquitto(std::string_view text) {
  const bool pbkdf2 = text.starts_with("$7$");
  if (!pbkdf2 && !text.starts_with("$6$")) return {};
  text.remove_prefix(3);
  mosquitto_hash h;
  if (pbkdf2) {
    constexpr int iterations_max = 1'000'000;
    const auto [end, wrong] = std::from_chars(text.data(), text.data() + text.size(), h.iterations);
    text.remove_prefix(static_cast<size_t>(end - text.data()));
    if (wrong != std::errc() || h.iterations < 1 || h.iterations > iterations_max ||
        !text.starts_with('$'))
      return {};
    text.remove_prefix(1);
  }
  const size_t dollar = text.find('$');
  if (dollar == std::string_view::npos) return {};
  const auto salt = crypto::from_base64(text.substr(0, dollar));
  const auto hash = crypto::from_base64(text.substr(dollar + 1));
  if (!salt || salt->empty() || !hash || hash->size() != sha512_bytes) return {};
  h.salt = *salt;
  h.hash = *hash;
  return h;
}

std::string compute(const mosquitto_hash& h, std::string_view password) {
  std::string out(sha512_bytes, '\0');
  auto* to = reinterpret_cast<unsigned char*>(out.data());
  if (h.iterations > 0) {
    PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()),
                      reinterpret_cast<const unsigned char*>(h.salt.data()),
                      static_cast<int>(h.salt.size()), h.iterations, EVP_sha512(), sha512_bytes,
                      to);
  } else {
    const std::string salted = std::string(password) + h.salt;
    EVP_Digest(salted.data(), salted.size(), to, nullptr, EVP_sha512(), nullptr);
  }
  return out;
}

// "$salted$SCHEME$SALT$HASH", the last two in hexadecimal.
struct foreign_hash {
  const EVP_MD* digest = nullptr;
  int iterations = 0;  // 0: one digest
  bool salt_first = false;
  std::string salt = {}, hash = {};
};

std::optional<foreign_hash> parse_salted(std::string_view text) {
  constexpr int iterations_max = 1'000'000;
  constexpr size_t hash_bytes_min = 16;
  if (!text.starts_with("$salted$")) return {};
  const std::vector<std::string> parts = absl::StrSplit(std::string(text), '$');
  if (parts.size() != 5 || parts[3].size() % 2 != 0 || parts[4].size() % 2 != 0 ||
      (parts[3] + parts[4]).find_first_not_of("0123456789abcdef") != std::string::npos)
    return {};
  const std::vector<std::string> scheme = absl::StrSplit(parts[2], '-');
  const std::string& name = scheme[0];
  if (scheme.size() < 2 ||
      (name != "md5" && name != "sha1" && name != "sha256" && name != "sha512"))
    return {};
  foreign_hash h{.digest = EVP_get_digestbyname(name.c_str()),
                 .salt_first = scheme[1] == "prefix",
                 .salt = from_hex(parts[3]),
                 .hash = from_hex(parts[4])};
  if (!h.digest || h.hash.size() < hash_bytes_min || h.hash.size() > sha512_bytes) return {};
  const bool is_valid = scheme[1] == "pbkdf2"
                            ? scheme.size() == 3 && absl::SimpleAtoi(scheme[2], &h.iterations) &&
                                  h.iterations > 0 && h.iterations <= iterations_max
                            : scheme.size() == 2 && (h.salt_first || scheme[1] == "suffix") &&
                                  std::ssize(h.hash) == EVP_MD_get_size(h.digest);
  return is_valid ? std::optional(h) : std::nullopt;
}

std::string compute(const foreign_hash& h, std::string_view password) {
  std::string out(h.hash.size(), '\0');
  auto* to = reinterpret_cast<unsigned char*>(out.data());
  if (h.iterations > 0) {
    PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()),
                      reinterpret_cast<const unsigned char*>(h.salt.data()),
                      static_cast<int>(h.salt.size()), h.iterations, h.digest,
                      static_cast<int>(out.size()), to);
  } else {
    const std::string salted =
        h.salt_first ? h.salt + std::string(password) : std::string(password) + h.salt;
    EVP_Digest(salted.data(), salted.size(), to, nullptr, h.digest, nullptr);
  }
  return out;
}

std::string to_text(const mosquitto_hash& h) {
  return "$7$" + std::to_string(h.iterations) + '$' + crypto::to_base64(h.salt) + '$' +
         crypto::to_base64(h.hash);
}

// As mosquitto_passwd has them, so that checking takes as long as for an unknown user.
constexpr int own_iterations = 101;
constexpr size_t own_salt_bytes = 12;

}  // namespace

bool is_catalog_hash(std::string_view text) {
  constexpr size_t bcrypt_bytes = 60;
  if (!is_slow_hash(text)) return is_password_hash(text);
  return text.starts_with("$2") && text.size() == bcrypt_bytes && text.substr(4, 2) <= "14" &&
         is_password_hash(text);
}

std::string hash_password(std::string_view password) {
  mosquitto_hash h{own_iterations, crypto::random_bytes(own_salt_bytes), {}};
  h.hash = compute(h, password);
  return to_text(h);
}

const std::string& hash_of_no_password() {
  static const std::string text =
      to_text({own_iterations, std::string(own_salt_bytes, '\0'), std::string(sha512_bytes, '\0')});
  return text;
}

std::string salted_hash(std::string_view scheme, std::string_view salt, std::string_view hex) {
  return "$salted$" + std::string(scheme) + '$' +
         absl::BytesToHexString({salt.data(), salt.size()}) + '$' +
         absl::AsciiStrToLower({hex.data(), hex.size()});
}

bool is_slow_hash(std::string_view hash) {
  return hash.starts_with("$2b$") || hash.starts_with("$2a$") || hash.starts_with("$2y$") ||
         hash.starts_with("$y$");
}

bool is_password_hash(std::string_view text) {
  if (!is_slow_hash(text)) return parse_mosquitto(text) || parse_salted(text);
  constexpr size_t shortest = 50;  // a salt without its hash is shorter
  return text.size() >= shortest && crypt_checksalt(std::string(text).c_str()) == CRYPT_SALT_OK;
}

bool verify_hash(const std::string& hash, std::string_view password) {
  if (const auto h = parse_mosquitto(hash)) return crypto::equal(compute(*h, password), h->hash);
  if (const auto h = parse_salted(hash)) return crypto::equal(compute(*h, password), h->hash);
  if (password.find('\0') != std::string_view::npos) return false;
  const auto scratch = std::make_unique<crypt_data>();  // 32 KB
  const char* made = crypt_r(std::string(password).c_str(), hash.c_str(), scratch.get());
  return made != nullptr && crypto::equal(made, hash);
}

}  // namespace dunlin::access
