// What the commands that ask a running node share: the request, and how errors are printed.
//
//   const auto reply = ask(c, "GET", "/api/v1/bans");
//   if (!reply) return failed;
//   if (reply->status != 200) return refused(*reply);
#pragma once

#include <iostream>
#include <optional>
#include <string>
#include <vector>

#include "broker/api/http/proto_json.hpp"
#include "broker/api/http_client.hpp"
#include "broker/cli/text.hpp"
#include "proto/api.pb.h"

namespace dunlin::commands {

// Exit codes: the command worked; the node did not answer or refused; the command line or the
// configuration is wrong.
inline constexpr int ok = 0, failed = 1, wrong_configuration = 2;

struct node_command {
  std::string url;          // of the node's HTTP API
  bool json = false;        // print the answer as it came
  mutable std::string key;  // the secret of one of the node's http.keys; empty: none
  // The file is damaged and may have named another node: nothing may be changed at this one.
  bool guessed = false;
  api::trust trust = {};  // of a node with HTTPS
  // The file may have keys that the node has not loaded yet. ask() tries these if `key` is refused,
  // and keeps the one that works.
  std::vector<std::string> other_keys = {};
};

// The same as ask(), but prints nothing.
absl::StatusOr<api::http_reply> try_to_ask(const node_command& c, const std::string& method,
                                           const std::string& path, const std::string& body = {});
// Returns the answer. When there is none, prints why and returns nothing.
std::optional<api::http_reply> ask(const node_command& c, const std::string& method,
                                   const std::string& path, const std::string& body = {});
// Reads an answer with this status into `to`. If the node has refused or not answered, prints why
// and returns false.
bool understood(const std::optional<api::http_reply>& r, google::protobuf::Message& to,
                int status = 200);
// Prints the error and hint that the node answered, and returns `failed`.
int refused(const api::http_reply& r);

// For a command that changes `count` things: prints the text, or with --json {"count": N}.
int report_done(const node_command& c, const std::string& text, uint64_t count = 1);

// Prints what the node answers to GET: as `text` makes it, or with --json as it came.
template <class Message>
int show(const node_command& c, const std::string& path, std::string (*text)(const Message&)) {
  const auto reply = ask(c, "GET", path);
  Message answer;
  if (!understood(reply, answer)) return failed;
  std::cout << (c.json ? reply->body : text(answer));
  return ok;
}

}  // namespace dunlin::commands
