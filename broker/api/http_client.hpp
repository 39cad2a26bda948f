// One request to the API of a node, with libcurl. It blocks until the answer or the timeout.
//
// Used by the commands that ask a running node (dunlin reload, trace, slow, clients, bans) and by
// the load tool, which reads the embedded queue.
//   auto reply = call("http://127.0.0.1:8080", "POST", "/api/v1/reload", "", 10s);
//   if (!reply.ok()) std::cerr << reply.status().message();   // no answer, and a hint
//   else std::cout << reply->status << reply->body;           // 200 {"file": ...}
#pragma once

#include <absl/status/statusor.h>

#include <chrono>
#include <string>

#include "broker/api/http/message.hpp"

namespace dunlin::api {

struct http_reply {
  int status = 0;
  std::string body;
};

// Which certificate a node with HTTPS may show.
struct trust {
  std::string ca =
      {};  // a PEM file: its authorities, or the certificate itself; empty: the machine's
  bool any_name = false;  // the certificate may be for another host than that of the URL
};

// `url` names the node: "http://127.0.0.1:8080", "127.0.0.1:8080", "[::1]:8080" or, with TLS,
// "https://dunlin.example:8080". `body` is JSON or empty. `key` is the secret of one of the node's
// http.keys, or empty. An answer that is cut short or is not HTTP is an error, as is none within
// `timeout`.
absl::StatusOr<http_reply> call(const std::string& url, const std::string& method,
                                const std::string& path, const std::string& body,
                                std::chrono::milliseconds timeout, const std::string& key = {},
                                const trust& of = {});

}  // namespace dunlin::api
