// Answers the SDKs of the replaced product at product.address (docs/develop/alibaba-cloud.md):
// finds out who calls, checks the signature and runs the action.
//
//   http_server::start(to_http(config), make_openapi(p, routes), in_form_of_the_product);
#pragma once

#include "broker/api/http/route_table.hpp"
#include "broker/product/actions.hpp"

namespace dunlin::product {

// `routes` are those of the node's API. Both arguments must outlive the result.
api::router make_openapi(api::provider& p, const api::router& routes);
// The options of its server: those of the HTTP API, with the address and certificates of `product`.
proto::Http to_http(const proto::Config& c);

// Errors that the HTTP server makes itself. The SDKs fail on any other form.
api::response in_form_of_the_product(api::response r);

}  // namespace dunlin::product
