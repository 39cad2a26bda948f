// The declaration of a route. The permission check, the validation of the query, the list at
// GET /api/v1 and the OpenAPI document all derive from it.
//
//   r.add("GET", "/api/v1/clients/{id}/queue", right::read, with(provider, list_pending))
//       .describe<PendingMessages>("The first messages in a client's queue.")
//       .query({param::page_size()});
// The handler runs only if the query is valid. It reads r.parameters.at("id") and r.number("max").
#pragma once

#include "broker/api/http/message.hpp"
#include "broker/api/http/parameters.hpp"

namespace dunlin::api {

struct route {
  struct failure {
    int status;
    const char* meaning;
    const google::protobuf::Descriptor* type;
  };

  // `Response` is a protobuf message, or void for plain text.
  template <class Response>
  route& describe(const char* text, std::vector<int> success_statuses = {200}) {
    if constexpr (!std::is_void_v<Response>) response_type = Response::descriptor();
    summary = text;
    statuses = std::move(success_statuses);
    return *this;
  }
  // For the OpenAPI document. The handler parses the body. `fields` names the required ones in
  // words: declaring them in the schema would change the signatures of generated clients.
  template <class Request>
  route& body(const char* fields = "") {
    required_fields = fields;
    request_type = Request::descriptor();
    return *this;
  }
  // For the OpenAPI document: a status of failure whose body is not an Error.
  template <class Response>
  route& fails_with(int status, const char* meaning) {
    failures.push_back({status, meaning, Response::descriptor()});
    return *this;
  }
  // An invalid or unknown parameter gets 400 with the hint.
  route& query(std::vector<query_parameter> all, const char* hint = "") {
    query_hint = hint;
    parameters = std::move(all);
    return *this;
  }
  // Also admits a backend's key if its `retained` filters cover this query parameter.
  void reads_retained(const char* parameter) { retained_parameter = parameter; }
  // Marks the requests that wait for the receivers of a message: see request_limits.hpp.
  void publishes(bool (*which)(const request&)) { is_publish = which; }

  std::string method, pattern;  // "GET", "/api/v1/rules/{id}"
  right needs;
  std::string summary = {}, query_hint = {}, retained_parameter = {}, required_fields = {};
  std::vector<query_parameter> parameters = {};
  const google::protobuf::Descriptor *request_type = nullptr, *response_type = nullptr;
  std::vector<int> statuses = {};
  std::vector<failure> failures = {};
  bool (*is_publish)(const request&) = nullptr;
};

// Makes a handler of a function whose first parameter is `context`, or the object behind it.
template <class Context, class Function>
handler with(const std::shared_ptr<Context>& context, Function* f) {
  return [context, f](const request& r, const respond& done) {
    if constexpr (std::is_invocable_v<Function, Context&, request, respond>)
      f(*context, r, done);
    else
      f(context, r, done);
  };
}

}  // namespace dunlin::api
