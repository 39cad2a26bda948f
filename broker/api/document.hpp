// The OpenAPI 3 document of the HTTP API, made from the routes and the messages of proto/api.proto.
// Programs make clients and tests from it.
//
//   const std::string json = openapi_document(router.routes());
#pragma once

#include <string>
#include <vector>

#include "broker/api/http/route_table.hpp"

namespace dunlin::api {

std::string openapi_document(const std::vector<router::route_info>& routes);
// Whether the document knows what the route takes and answers. A test asks it for every route.
bool is_documented(const router::route_info& r);

}  // namespace dunlin::api
