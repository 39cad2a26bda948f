// Decides who may use a route: by the key that the request brings, or by where it comes from when
// the node has no keys. Pure, except that it reads the files of http.keys when it is made.
//
//   gate g(config.http(), "host7");
//   const auto a = g.admit({.on_this_machine = true, .host = "localhost:8080"}, {right::read});
//   if (a.refusal) ...   // a response with 401 or 403 that says what to do
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/api/http/message.hpp"
#include "broker/api/http/route_table.hpp"
#include "proto/config.pb.h"

namespace dunlin::api {

struct caller {
  bool on_this_machine = false;
  std::string_view host = {};           // the header Host
  std::string_view authorization = {};  // the header Authorization
};

struct access_decision {
  std::optional<response> refusal = {};
  identity who = {};
};

class gate {
 public:
  gate(const proto::Http& options, std::string own_name);
  access_decision admit(const caller& c, const demand& wanted) const;

 private:
  struct key {
    std::string name, digest;  // SHA-256 of the secret
    role is;
    std::vector<std::string> queues, retained;  // of a backend
    std::vector<std::string> grants;
  };
  const key* find(std::string_view secret) const;
  bool knows_host(std::string_view header) const;
  std::optional<response> refuse_without_keys(const caller& c, right needed) const;

  std::vector<key> keys_;
  bool needs_key_;
  std::vector<std::string> hosts_;  // in lower case
};

}  // namespace dunlin::api
