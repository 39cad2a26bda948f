// The fast path for the usual response of the login service. Pure.
//
//   read_simple_login_answer(R"({"allow": true, "role": "reader", "cacheS": 60})")->role();
#pragma once

#include <optional>
#include <string_view>

#include "proto/catalog.pb.h"

namespace dunlin::catalog {

// Nothing for a rejection, an admission with `topics`, or any unusual spelling. The caller reads
// those with protobuf's JSON parser, which costs as much as the HTTP request.
std::optional<LoginAnswer> read_simple_login_answer(std::string_view body);

}  // namespace dunlin::catalog
