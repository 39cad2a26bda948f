// JSON Web Tokens (RFC 7519) as passwords: the node knows the keys of whoever signs them
// (access.jwt), and asks nobody.
//
//   auto t = web_tokens::make(key_set, {.issuer = "https://id.example"});
//   const auto who = (*t)->read(password, now_s);
//   if (who.fault.empty()) ...   // who.user, who.roles
//
// The key decides how a token may be signed, never the token alone.
#pragma once

#include <absl/status/statusor.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

struct json_t;

namespace dunlin::access {

// Without spaces.
std::string json_text(const json_t* value);

class web_tokens {
 public:
  struct options {
    std::string issuer = {}, audience = {};  // empty: any
    std::string role_claim = "role";
    std::string user_claim = "sub";
    std::string audience_claim = {};     // empty: "aud", or "client_id" in a token without it
    bool ends_connection = false;        // when the token expires
    bool public_keys_only = false;       // the key set is published, so a secret in it is none
    bool may_be_empty = false;           // a set without usable keys is valid, and admits nobody
    bool configured_role_order = false;  // access.jwt.role_order
    // Its permissions replace the role. Empty: none. Unset: those of "acl" narrow the role.
    std::optional<std::string> acl_claim = {};
  };
  struct holder {
    std::string fault = {};  // empty: the token is good
    std::string user = {};
    std::vector<std::string> roles = {};
    bool roles_are_list = false;  // then it may name roles of other applications
    bool key_is_unknown = false;  // a newer key set may have the key
    uint64_t expires_ms = 0;      // since 1970
    std::string issuer = {};
    uint64_t key_fingerprint = 0;  // of the key that has signed it
    std::string acl = {};          // as JSON; empty: it has none
  };

  // `key_set` is a JSON Web Key Set.
  static absl::StatusOr<std::shared_ptr<const web_tokens>> make(const std::string& key_set,
                                                                options o);
  ~web_tokens();

  // Whether it has three parts separated by dots, and begins with a JSON object in base64url.
  static bool is_one(std::string_view password);
  const options& settings() const { return options_; }
  bool empty() const;
  bool has_key(uint64_t fingerprint) const;
  // One line for each key of the set that is for signatures but cannot be used.
  const std::vector<std::string>& ignored_keys() const { return ignored_; }
  // Takes up to a millisecond. Any thread.
  holder read(std::string_view token, int64_t now_s) const;

 private:
  struct key;
  explicit web_tokens(options o);
  holder read_claims(std::string_view text, int64_t now_s) const;

  const options options_;
  std::vector<key> keys_;
  std::vector<std::string> ignored_;
};

// Reads the key set from a file.
absl::StatusOr<std::shared_ptr<const web_tokens>> load_web_tokens(const std::string& file,
                                                                  web_tokens::options o);

}  // namespace dunlin::access
