// The 52 actions of the product's OpenAPI 2020-04-20, one line for each: its name, the parameters
// that it needs, and a function. Most functions ask a route of the node's own API under other names
// and translate the answer, so there is one implementation of everything.
//
//   task<Session> query_session(const exchange& x) {
//     const api::Online found = co_await x.ask<api::Online>("GET", path);
//     ...
//   }
// An action ends with its message or a failure. run_action() makes the response of either.
#pragma once

#include <google/protobuf/message.h>

#include <concepts>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/product_keys.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/http/route_table.hpp"
#include "broker/api/provider.hpp"
#include "broker/product/catalog_lists.hpp"
#include "broker/product/signed_call.hpp"
#include "proto/api.pb.h"

namespace dunlin::product {

using api::task;

// One call on its way. Its signature was right. Coroutines take it by reference: the front's task
// owns it and awaits the action directly. So no action may use start() or with_timeout().
struct exchange {
  call given;
  api::provider& node;
  const api::router& routes;                         // of the node's API
  std::shared_ptr<const access::product_keys> keys;  // one of them has signed the call
  std::string request_id;
  std::string address;                          // of the caller
  api::early_response_ptr early_response = {};  // as in api::request

  // A parameter as UTF-8, which all names of MQTT are.
  std::string operator[](std::string_view name) const { return api::clean(given[name]); }
  std::string instance() const { return node.configuration()->values.product().instance(); }
  bool has_history() const { return node.recorder != nullptr; }

  // Asks a route. When it refuses, the task fails. Omit `Message` if the response does not matter.
  template <class Message = api::Done>
  task<Message> ask(const std::string& method, const std::string& path) const {
    return ask_route<Message>({.method = method, .path = path});
  }
  // As the others, the task does not refer to the arguments.
  template <class Message = api::Done>
  task<Message> ask(const std::string& method, const std::string& path,
                    const google::protobuf::Message& body) const {
    return ask_route<Message>({.method = method, .path = path, .body = api::to_request_json(body)});
  }
  // A GET with a query, "from=a&max=10".
  template <class Message>
  task<Message> ask_query(const std::string& path, const std::string& query) const {
    return ask_route<Message>({.method = "GET", .path = path, .query = *api::parse_query(query)});
  }
  // As ask(), but a 404 gives nothing instead of failing.
  template <class Message = api::Done>
  task<std::optional<Message>> look_for(std::string method, std::string path) const {
    api::result<Message> found = co_await api::attempt(ask<Message>(method, path));
    if (found) co_return std::optional(*std::move(found));
    if (found.error().status == 404) co_return std::nullopt;
    co_return found.error();
  }
  // As read_catalog_list(), on a worker. The caller continues there.
  task<size_t> read_list(list_query q, list_visitor visit) const;

 private:
  template <class Message>
  task<Message> ask_route(api::request r) const {
    const api::response response = co_await send(std::move(r));
    if (response.status >= 300) co_return api::failure(response);
    Message m;
    api::from_answer(response.body, m);
    co_return m;
  }
  task<api::response> send(api::request r) const;
};

// Holds the function of an action, whichever message that returns.
class action_function {
 public:
  using message_ptr = std::unique_ptr<google::protobuf::Message>;

  template <std::invocable<const exchange&> Function>
  action_function(Function f) : run_([f](const exchange& x) { return to_message_ptr(f(x)); }) {}
  task<message_ptr> operator()(const exchange& x) const { return run_(x); }

 private:
  template <class Message>
  static task<message_ptr> to_message_ptr(task<Message> t) {
    co_return std::make_unique<Message>(co_await std::move(t));
  }

  std::function<task<message_ptr>(const exchange&)> run_;
};

struct action {
  const char* name;
  std::vector<const char*> needs;  // "ClientIdList.1" for a list
  action_function run;
  std::vector<std::string> may_have = {};  // parameters that may be left out; "Tag" for a list
  // It reads an item and writes it back. Such calls take turns, or one would undo another.
  bool takes_turns = false;
};
const std::vector<action>& actions();

// Gives the action's message or failure in the form that the SDKs read, with the RequestId.
task<api::response> run_action(const action& a, const exchange& x);

// An error in the form that the SDKs read.
api::response to_response(const fault& f, const std::string& request_id);

// A failure with one of the product's codes. Any other failure gets its code from its status.
api::failure refusal(int status, std::string code, std::string message);
inline api::failure wrong_parameter(std::string what) {
  return refusal(400, "ParameterCheckFailed", std::move(what));
}

// The lines of actions(), each in a file of its own.
std::vector<action> message_actions();
std::vector<action> token_actions();
std::vector<action> ban_actions();
std::vector<action> device_actions();
std::vector<action> identity_actions();
std::vector<action> instance_actions();
std::vector<action> trace_actions();
std::vector<action> certificate_actions();
std::vector<action> refused_actions();

}  // namespace dunlin::product
