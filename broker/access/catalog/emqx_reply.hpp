// Reads the response of an authentication service that was written for EMQX 5. Pure.
//
// Whatever limits an admission is either applied or makes the response invalid, so a client never
// gets more than the service has given it.
//
//   read_emqx_reply(200, R"({"result": "allow"})", {}, now_ms).decision.answer.allow();   // true
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "broker/access/catalog/service_reply.hpp"
#include "broker/core/topic_pattern.hpp"

namespace dunlin::catalog {

struct emqx_login {
  core::topic_user who = {};
  std::string superuser_role = {};  // empty: a superuser is like any other user
};

// `now_ms` counts from 1970.
service_reply read_emqx_reply(int status, std::string_view body, const emqx_login& l,
                              uint64_t now_ms);
// Such a status refuses the client, even if the rest of the response does not arrive.
bool is_emqx_refusal(int status);

}  // namespace dunlin::catalog
