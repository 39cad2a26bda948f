// The request with which the node asks the authentication service (access.http) about a login.
#pragma once

#include "broker/access/catalog/accounts.hpp"
#include "broker/api/http/message.hpp"
#include "net/http_client/client.hpp"
#include "proto/config.pb.h"

namespace dunlin {

// "10.0.0.1:50000" and "[::1]:50000" give "10.0.0.1" and "::1".
std::string_view host_of_client(std::string_view address);

inline constexpr const char* form_type = "application/x-www-form-urlencoded";
std::string to_json_object(const api::form_fields& all);

// Its only header is the Content-Type.
http_client::request login_request(const proto::LoginService& options, const catalog::login& l);

}  // namespace dunlin
