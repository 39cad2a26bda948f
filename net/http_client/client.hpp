// An asynchronous HTTP/1.1 client on libcurl's multi interface, with kept-alive connections.
//
// Each client has one thread and its own connections, so a slow server delays only the requests of
// that client. It speaks only http and https, never follows a redirect, and ignores the proxy
// variables of the environment.
//
//   http_client::client service({.ca_file = "ca.pem"});
//   service.send({.method = "POST", .url = url, .body = json}, [](http_client::response r) {
//     std::cout << (r.failed == http_client::failure::none ? r.body : r.error);
//   });
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace dunlin::http_client {

using header = std::pair<std::string, std::string>;

struct options {
  std::string ca_file = {};           // PEM: the only trusted CAs; empty: those of the system
  std::string certificate_file = {};  // PEM: the client certificate and its chain; empty: none
  std::string key_file = {};
  bool verify_host_name = true;  // false: a trusted certificate for any host is accepted
  size_t connections_max = 64;   // requests in progress; further ones wait for a connection
  size_t waiting_max = 65536;    // requests that wait; further ones fail with failure::busy
};

struct request {
  std::string method = "GET";
  std::string url = {};
  std::vector<header> headers = {};
  std::string body = {};
  // For everything: waiting for a connection, DNS, connecting, TLS and the whole response.
  std::chrono::milliseconds timeout{10000};
  size_t response_bytes_max = 1 << 20;  // of the body; over: failure::too_large
  bool path_as_is = false;  // "." and ".." in the path are names, and are sent as they are
};

enum class failure : uint8_t {
  none,        // a complete response arrived, with any status
  invalid,     // the URL, the method or a header is malformed; nothing was sent
  busy,        // options::waiting_max is reached; nothing was sent
  connection,  // DNS, connecting or the transfer failed, or the response is not HTTP
  tls,         // a certificate was rejected, or a file of `options` cannot be used
  timeout,
  too_large,  // `status` is set if the status line had arrived
  closed,     // the client was destroyed
};

struct response {
  failure failed = failure::none;
  std::string error = {};  // may name the host, but never the rest of the URL or any content
  int status = 0;          // also set if the transfer has failed after the headers
  std::vector<header> headers = {};  // names in lower case
  std::string body = {};

  // The first header with that lower-case name; empty if there is none.
  std::string_view header_value(std::string_view name) const;
};

class client {
 public:
  explicit client(options settings = {});
  // Fails the open requests with failure::closed. Must not be called from a `done`.
  ~client();

  // Thread-safe, and returns at once. `done` runs exactly once and must not block. It runs on the
  // client's thread, except for failure::busy and failure::closed, which may be reported before
  // send() returns.
  void send(request what, std::function<void(response)> done);
  // Blocks until the response. Not for actors, and not from a `done`.
  response call(request what);

 private:
  class loop;
  std::unique_ptr<loop> loop_;
};

// "host:port" of an http or https URL, for messages that must not show the whole URL. Nothing if
// the text is not such a URL.
std::optional<std::string> host_of(const std::string& url);

// Whether the name is an HTTP token and the value has no control character other than tab.
bool valid_header(const header& h);

}  // namespace dunlin::http_client
