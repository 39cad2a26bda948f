// A request and a response as handlers see them. No network in here.
//
// A handler that waits can learn that its client has gone meanwhile:
//   *r.on_hang_up = [] { stop_waiting(); };
#pragma once

#include <google/protobuf/message.h>

#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/api/http/key_rights.hpp"

namespace dunlin::api {

// Who sent a request. The gate has found that it may use the route.
struct identity {
  std::string key = {};  // the name of its key; empty: a caller on the node's machine
  role is = role::operator_;
  std::string address = {};              // from where the request came
  std::vector<std::string> grants = {};  // the topic filters of a key with the role grants
};

// The value of a query parameter that the route declares.
struct argument {
  bool is_given = false;
  std::string text = {};
  uint64_t number = 0;
};

struct response;
struct failure;
using early_response_ptr = std::shared_ptr<std::function<response()>>;

struct request {
  std::string method;
  std::string path;                                 // as it came, without the query
  std::string raw_query = {};                       // as it came
  std::map<std::string, std::string> query = {};    // decoded; the last of equal names
  std::map<std::string, std::string> headers = {};  // names in lower case; the last of equal ones
  std::map<std::string, std::string> parameters = {};  // {name} parts of the route, decoded
  std::string body = {};
  identity by = {};
  bool from_node = false;  // another node has passed it on, and it is answered here
  // The handler may set the function before it first waits. The server calls it once if the client
  // closes the connection before the response.
  std::shared_ptr<std::function<void()>> on_hang_up = std::make_shared<std::function<void()>>();
  std::map<std::string, argument> arguments = {};  // the router fills in one for each parameter
  // Null unless the request publishes (route::publishes). The handler may set the function before
  // it first waits. If other requests need the room, the server sends its result and stops waiting.
  early_response_ptr early_response = {};
  // Null unless the request publishes. A handler that copies the body calls it before it waits,
  // so that the limits of bodies apply to all copies together. Returns the refusal, if any.
  std::function<std::optional<failure>(uint64_t bytes)> reserve_copies = {};

  // A parameter that was not given is empty, false, or its default number.
  const std::string& text(const char* name) const { return arguments.at(name).text; }
  uint64_t number(const char* name) const { return arguments.at(name).number; }
  bool is_true(const char* name) const { return text(name) == "true"; }
  std::optional<bool> boolean(const char* name) const {
    return arguments.at(name).is_given ? std::optional(is_true(name)) : std::nullopt;
  }
};

struct response {
  int status = 200;
  std::string content_type = "application/json";
  std::string body;
  std::vector<std::pair<std::string, std::string>> headers = {};
  // The server calls it when the client has gone and cannot get the response.
  std::function<void()> undelivered = {};
};

// The response that ends a request before its handler has a result (task.hpp): an error, or what
// another node has responded in this one's place.
struct failure : response {
  explicit failure(response r) : response(std::move(r)) {}
  // Lets a function return it in the place of its value.
  template <class T>
  operator std::expected<T, failure>() const {
    return std::unexpected(*this);
  }
  std::string exception;  // for the log, if one has caused it
};

// Makes text safe as one part of a path or as a query's value: "a/b" becomes "a%2Fb".
std::string percent_encode(std::string_view text);
// Turns %41 into A and, in a query, + into a space. Nothing when a % is not followed by two hex
// digits.
std::optional<std::string> percent_decode(std::string_view s, bool plus_is_space);
// The fields of a query or form such as "group=g&max=5", in their order. Nothing when a value
// cannot be decoded, or there are too many.
using form_fields = std::vector<std::pair<std::string, std::string>>;
std::optional<form_fields> parse_form(std::string_view s);
// The same by name; the last of equal names counts.
std::optional<std::map<std::string, std::string>> parse_query(std::string_view s);

response text_response(int status, std::string body);
// A message of proto/api.proto as JSON.
response json_response(const google::protobuf::Message& m, int status = 200);
// {"error": ..., "hint": ...}: what is wrong, and what to do.
failure error_response(int status, std::string_view error, std::string_view hint = {});
failure node_timeout();                   // 503: a part of this node did not respond in time
failure try_again(std::string_view why);  // 503 with Retry-After

class Done;
Done counted(size_t count);

// For error texts, which may quote a request: cuts the text after 16 KiB, and adds its size.
std::string shortened(std::string_view text);

// Of a query or a form. Check it before parsing: each field costs about 100 bytes of memory.
inline constexpr size_t form_fields_max = 1000;
bool has_too_many_fields(std::string_view form);

}  // namespace dunlin::api
