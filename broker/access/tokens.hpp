// Tokens allow a client of the product to publish and subscribe to some topics until they end. A
// token is signed with the secret of a key (product.keys), so every node can check it, and none
// has to store it.
//
//   const std::string text = make_token({.subscribe = true, .end_s = now + 60, .filters = {"a/#"}},
//                                       secret);
//   tokens t;  t.log_in("R|" + text, secret, now_ms);  // tokens::fine
//   rights(t.role(), who).may_subscribe("a/b");
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/rights.hpp"

namespace dunlin::access {

struct token {
  bool publish = false, subscribe = false;
  uint64_t end_s = 0;  // since 1970
  std::vector<std::string> filters = {};
  std::string id = {};  // random, and given by make_token(); a revocation names it
};
inline constexpr uint64_t token_seconds_min = 60, token_seconds_max = 30 * 24 * 3600;

std::string make_token(const token& t, std::string_view secret);
// Empty: the token is damaged, or another secret signed it.
std::optional<token> read_token(std::string_view text, std::string_view secret);

// Those of one client: at most one for each type, which is R (to subscribe), W (to publish) or RW.
class tokens {
 public:
  // With the numbers that the product gives.
  enum fault : uint8_t { fine = 0, forged = 1, expired = 2, revoked = 3, other_action = 5 };
  struct one {
    std::string type;
    token what;
    bool told = false;  // the client knows that it ends soon
    uint64_t end_ms() const { return what.end_s * 1000; }
  };

  // Takes the password of CONNECT: "R|TOKEN|W|TOKEN". One that is wrong refuses all.
  fault log_in(std::string_view password, std::string_view secret, uint64_t now_ms);
  // Replaces the one of the same type.
  fault add(std::string_view type, std::string_view text, std::string_view secret, uint64_t now_ms);

  std::vector<one>& all() { return all_; }
  const std::vector<one>& all() const { return all_; }
  role_ptr role() const;  // to be confined by product_keys::confine()

 private:
  std::vector<one> all_;
};

}  // namespace dunlin::access
