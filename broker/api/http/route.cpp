#include "broker/api/http/route.hpp"

#include "broker/api/http/proto_json.hpp"

namespace dunlin::api {

std::optional<failure> route::parse_body(request& r, google::protobuf::Message& into) const {
  std::string text;
  text.swap(r.body);
  if (rewrite_body) text = rewrite_body(text);
  if (const auto wrong = from_json(text, into)) return error_response(400, *wrong, body_hint);
  return std::nullopt;
}

}  // namespace dunlin::api
