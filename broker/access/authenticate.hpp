// Authenticates a client by its CONNECT packet: certificate, password or anonymous.
//
// Pure; used by the handshake, which continues where the verdict asks for that.
#pragma once

#include <string_view>

#include "broker/access/product_keys.hpp"
#include "broker/access/tokens.hpp"
#include "broker/access/users.hpp"
#include "broker/mqtt/packet.hpp"

namespace dunlin::access {

struct policy {
  bool anonymous = true;                  // accepts clients without credentials
  const user_table* users = nullptr;      // null: there are no users
  const product_keys* product = nullptr;  // null: there are no keys
  uint64_t now_ms = 0;                    // since 1970, for tokens
  bool catalog = false;                   // it may know users that the configuration does not
};

struct verdict {
  mqtt::reason code = mqtt::reason::success;
  std::string_view why = {};                // static text
  bool exchange = false;                    // continue with AUTH packets
  bool late = false;                        // continue with catalog::check(), which takes long
  std::string_view user = {};               // the name of the user; empty: anonymous
  bool is_checked = false;                  // the client has shown that it is this user
  role_ptr role = {};                       // that the login gives; null: that of the user
  std::shared_ptr<const tokens> with = {};  // null: it used none
};

inline constexpr std::string_view wrong_password = "user name or password is wrong";
// What the log adds. The client hears the same for both.
inline constexpr std::string_view cause_unknown_user = "unknown user",
                                  cause_wrong_password = "wrong password";

// `certificate_user` is the name in the verified client certificate; empty without one.
verdict authenticate(const mqtt::connect& c, const policy& p,
                     std::string_view certificate_user = {});

}  // namespace dunlin::access
