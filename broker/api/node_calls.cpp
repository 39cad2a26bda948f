#include "broker/api/node_calls.hpp"

namespace dunlin::api {

proto::ApiCall to_call(const request& r) {
  proto::ApiCall c;
  c.set_method(r.method);
  c.set_path(r.path);
  for (const auto& [name, value] : r.query) (*c.mutable_query())[name] = value;
  c.set_body(r.body);
  return c;
}

request to_request(const proto::ApiCall& c) {
  request r;
  r.method = c.method();
  r.path = c.path();
  r.query = {c.query().begin(), c.query().end()};
  r.body = c.body();
  r.from_node = true;
  return r;
}

proto::ApiAnswer to_answer(const response& r) {
  proto::ApiAnswer a;
  a.set_status(r.status);
  a.set_content_type(r.content_type);
  a.set_body(r.body);
  return a;
}

response to_response(const proto::ApiAnswer& a, const std::string& node) {
  if (!a.has_status())
    return error_response(502, "node " + node + " does not respond",
                          "`dunlin cluster status` shows the links between the nodes");
  return {a.status(), a.content_type(), a.body()};
}

}  // namespace dunlin::api
