#include "broker/api/http/cross_site.hpp"

#include <algorithm>

namespace dunlin::api {

bool is_known_origin(std::string_view origin, const proto::Http& options) {
  return !origin.empty() && std::ranges::find(options.origins(), origin) != options.origins().end();
}

bool is_of_another_site(const page& from, const proto::Http& options) {
  if (is_known_origin(from.origin, options)) return false;
  return from.fetch_site == "cross-site" ||
         (!from.origin.empty() && !from.origin.ends_with("//" + std::string(from.host)));
}

void allow_origin(std::string_view origin, response& answer) {
  answer.headers.emplace_back("Access-Control-Allow-Origin", origin);
  answer.headers.emplace_back("Vary", "Origin");
}

response preflight(std::string_view origin) {
  response r{204, "text/plain", ""};
  allow_origin(origin, r);
  r.headers.emplace_back("Access-Control-Allow-Methods", "GET, POST, PUT, DELETE");
  r.headers.emplace_back("Access-Control-Allow-Headers", "Authorization, Content-Type");
  r.headers.emplace_back("Access-Control-Max-Age", "600");
  return r;
}

}  // namespace dunlin::api
