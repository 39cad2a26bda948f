// The declaration of a route. The permission check, the validation of the query, the list at
// GET /api/v1 and the OpenAPI document all derive from it.
//
//   task<Ban> add_ban(provider& p, request r, Ban in);
//   r.add("POST", "/api/v1/bans", right::operate, with(p, add_ban))
//       .describe("Adds a ban.", {201})
//       .body("exactly one of clientId, userName and address", R"(send {"clientId": "c1"})");
// The route parses the body into the handler's third parameter, if it has one, and serializes what
// the handler returns. The handler runs only if the query and the body are valid. It reads
// r.parameters.at("id") for a part of the path, and r.number("max") for a parameter of the query.
#pragma once

#include "broker/api/http/message.hpp"
#include "broker/api/http/parameters.hpp"
#include "broker/api/http/task.hpp"

namespace dunlin::api {

struct route {
  using body_rewriter = std::string (*)(const std::string&);
  struct typed_failure {
    int status;
    const char* meaning;
    const google::protobuf::Descriptor* type;
  };

  // A handler's message is sent with the first status. If the handler returns a `response` instead,
  // `Response` names the message that this holds, unless it is plain text.
  template <class Response = void>
  route& describe(const char* text, std::vector<int> success_statuses = {200}) {
    if constexpr (!std::is_void_v<Response>) response_type = Response::descriptor();
    summary = text;
    statuses = std::move(success_statuses);
    return *this;
  }
  // `fields` names the required ones in words: declaring them in the schema would change the
  // signatures of generated clients. An invalid body gets 400 with the hint. `rewrite` runs first.
  route& body(const char* fields, const char* hint, body_rewriter rewrite = nullptr) {
    required_fields = fields;
    body_hint = hint;
    rewrite_body = rewrite;
    return *this;
  }
  // The handler gets the text in request::body, for example to parse a large one on a worker.
  template <class Request>
  route& unparsed_body(const char* fields = "") {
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

  // Frees the body, because the handler may wait for long.
  std::optional<failure> parse_body(request& r, google::protobuf::Message& into) const;

  std::string method, pattern;  // "GET", "/api/v1/rules/{id}"
  right needs;
  std::string summary = {}, query_hint = {}, retained_parameter = {}, required_fields = {};
  std::vector<query_parameter> parameters = {};
  const google::protobuf::Descriptor *request_type = nullptr, *response_type = nullptr;
  std::vector<int> statuses = {200};
  std::vector<typed_failure> failures = {};
  const char* body_hint = "";
  body_rewriter rewrite_body = nullptr;
  bool (*is_publish)(const request&) = nullptr;
};

struct handler {
  using function = std::function<task<response>(const route&, request)>;
  function run;
  const google::protobuf::Descriptor *request_type = nullptr, *response_type = nullptr;
};

template <class Out>
task<response> serialized(task<Out> t, int status) {
  co_return json_response(co_await std::move(t), status);
}
inline task<response> serialized(task<response> t, int) { return t; }

// A task that has its result already.
inline task<response> respond_with(response r) { co_return r; }

// Makes a handler of a coroutine. `context`, usually the provider, must outlive the router.
template <class Context, class Out, class... In>
handler with(Context& context, task<Out> (*f)(std::type_identity_t<Context>&, request, In...)) {
  handler h{[&context, f](const route& declared, request r) {
    if (!declared.request_type) std::string().swap(r.body);
    const auto call = [&](In... in) {
      std::optional<failure> wrong;
      ((wrong = declared.parse_body(r, in)), ...);
      if (wrong) return respond_with(*std::move(wrong));
      return serialized(f(context, std::move(r), std::move(in)...), declared.statuses.front());
    };
    return call(In()...);
  }};
  ((h.request_type = In::descriptor()), ...);
  if constexpr (!std::is_same_v<Out, response>) h.response_type = Out::descriptor();
  return h;
}

}  // namespace dunlin::api
