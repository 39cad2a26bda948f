// Requests that one node of a cluster passes on to the API of another one, and the answers, as
// proto/cluster.proto has them. Pure.
//
// Used by broker/node:
//   const proto::ApiAnswer a = co_await callback<proto::ApiAnswer>(
//       [&](auto& done) { call(to_call(request), done); });
//   co_return to_response(a, "n2");
// and at the other node:
//   routes.serve(to_request(call), [=](const response& r) { answer(to_answer(r)); });
#pragma once

#include <string>

#include "broker/api/http/message.hpp"
#include "proto/cluster.pb.h"

namespace dunlin::api {

proto::ApiCall to_call(const request& r);
request to_request(const proto::ApiCall& c);

proto::ApiAnswer to_answer(const response& r);
// An answer without a status says that the node cannot be asked.
response to_response(const proto::ApiAnswer& a, const std::string& node);

}  // namespace dunlin::api
