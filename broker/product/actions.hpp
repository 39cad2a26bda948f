// The 52 actions of the product's OpenAPI 2020-04-20, one line for each: its name, the parameters
// that it needs, and a function. Most functions ask a route of the node's own API under other names
// and translate the answer, so there is one implementation of everything.
//
//   for (const action& a : actions())
//     if (c->given.action == a.name) a.run(c);
#pragma once

#include <google/protobuf/message.h>

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/product_keys.hpp"
#include "broker/api/handle_catalog.hpp"
#include "broker/api/http/message.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/product/catalog_lists.hpp"
#include "broker/product/signed_call.hpp"
#include "proto/config.pb.h"

namespace dunlin::product {

// What the actions need from the node.
struct node_side {
  std::function<void(api::request, api::respond)> ask;                // a route of its API
  std::function<proto::Product()> configured;                         // without secrets
  std::function<std::shared_ptr<const access::product_keys>()> keys;  // null: none
  std::function<int64_t()> now_ms;
  std::function<std::string()> new_id;
  bool has_history = false;
  api::catalog_ptr catalog_calls = {};
};

// One call on its way. Its signature was right.
struct exchange {
  call given;
  std::shared_ptr<const node_side> node;
  std::shared_ptr<const access::product_keys> keys;  // one of them has signed the call
  std::string request_id;
  std::string address;  // of the caller
  api::respond done;
  api::early_response_ptr early_response = {};  // as in api::request

  // A parameter as UTF-8, which all names of MQTT are.
  std::string operator[](std::string_view name) const { return api::clean(given[name]); }
  // Fills in the RequestId.
  void answer(google::protobuf::Message& m) const;
  void refuse(const fault& f) const;
  // Asks a route. When it refuses, so does the call; `go_on` gets only good answers.
  using go_on = std::function<void(const std::string& body)>;
  void ask(const std::string& method, const std::string& path, const std::string& body,
           go_on then) const;
  // With a query, "from=a&max=10".
  void ask_query(const std::string& method, const std::string& path, const std::string& query,
                 go_on then) const;
  // The same, but a 404 is an answer, too: an empty body.
  void look_for(const std::string& method, const std::string& path, go_on then) const;
  // As read_catalog_list(), on a worker. When that fails, it refuses the call.
  void read_list(list_query q, list_visitor visit, std::function<void(size_t passed)> then) const;

 private:
  void send(api::request r, go_on then) const;
};
using exchange_ptr = std::shared_ptr<const exchange>;

struct action {
  const char* name;
  std::vector<const char*> needs;  // "ClientIdList.1" for a list
  void (*run)(const exchange_ptr& x);
  std::vector<std::string> may_have = {};  // parameters that may be left out; "Tag" for a list
  // It reads an item and writes it back. Such calls take turns, or one would undo another.
  bool takes_turns = false;
};
const std::vector<action>& actions();

// An error in the form that the SDKs read.
api::response to_response(const fault& f, const std::string& request_id);

inline fault wrong_parameter(const std::string& what) {
  return {400, "ParameterCheckFailed", what};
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
