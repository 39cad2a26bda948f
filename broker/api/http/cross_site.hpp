// What a browser may do for a web page that does not come from the node itself. Pure.
//
// A page of another site may read, but not change anything, unless http.origins has its site:
//   const page from = {.origin = "https://ops.example.org", .host = "n1:8080", .fetch_site = ""};
//   if (is_of_another_site(from, options)) ...
#pragma once

#include <optional>
#include <string_view>

#include "broker/api/http/message.hpp"
#include "proto/config.pb.h"

namespace dunlin::api {

// The headers Origin, Host and Sec-Fetch-Site. Browsers leave out Origin when a page asks for an
// image, for example.
struct page {
  std::string_view origin, host, fetch_site;
};

bool is_known_origin(std::string_view origin, const proto::Http& options);
bool is_of_another_site(const page& from, const proto::Http& options);
// What lets the browser show the response to a page of http.origins.
void allow_origin(std::string_view origin, response& answer);
// The response to a CORS preflight request.
response preflight(std::string_view origin);

}  // namespace dunlin::api
