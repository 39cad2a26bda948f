// Web tokens (access.jwt), the login service (access.http) and tls.registry of listeners.
#pragma once

#include <absl/status/statusor.h>

#include <vector>

#include "net/http_client/client.hpp"
#include "proto/config.pb.h"

namespace dunlin::configuration {

struct checker;
void check_logins(const checker& k);

// Those of `headers` and `headers_file`. An error never quotes a header.
absl::StatusOr<std::vector<http_client::header>> login_headers(const proto::LoginService& s);

}  // namespace dunlin::configuration
