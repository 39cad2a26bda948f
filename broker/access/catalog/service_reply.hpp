// What a response of the authentication service (access.http) means, in any of its formats.
#pragma once

#include <cstdint>
#include <string>

#include "proto/catalog.pb.h"

namespace dunlin::catalog {

struct login_decision {
  LoginAnswer answer = {};
  uint64_t expires_ms = 0;  // when an admission ends, since 1970; 0: never
  bool has_acl = false;     // the `topics` of the answer come from an acl of EMQX
};

struct service_reply {
  enum kind_t : uint8_t {
    decided,  // `decision` admits or refuses the client
    invalid,  // admits the client, but with permissions that the node cannot apply
    outage,   // says nothing about the client
  };
  kind_t kind = decided;
  login_decision decision = {};
  std::string error = {};  // quotes at most an acl rule: the body may contain secrets
};

}  // namespace dunlin::catalog
