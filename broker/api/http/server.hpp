// Serves HTTP/1.1 on a thread of its own: reads requests, gives them to a router and writes what
// the handlers return.
//
// Used by serve.cpp. Tests of handlers call the router instead.
//   auto server = http_server::start(config.http(), make_routes(provider));
//   if (!server.ok()) ...      // "127.0.0.1:8080: cannot listen: Address already in use"
//   (*server)->stop();         // the destructor does the same
// proto/config.proto (message Http) has the limits and the response when one is reached. Requests
// of one connection are answered one after the other, pipelined or not. gate.hpp decides who may
// use a route. Without a key, a web page of another origin changes nothing: the server refuses what
// its browser sends to routes that need an operator, and all requests other than GET and HEAD.
//
// Probes get a response however busy the server is. When all connections are taken, a new one takes
// the place of the one whose client has been idle longest. request_limits.hpp keeps requests
// that wait from locking out the others.
#pragma once

#include <absl/status/statusor.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "broker/api/http/route_table.hpp"
#include "proto/config.pb.h"

namespace dunlin::net {
class tls_context;
}

namespace dunlin::api {

class http_server {
 public:
  // Gives errors another form before they are sent, whoever has made them.
  using error_form = std::function<response(response)>;
  static absl::StatusOr<std::unique_ptr<http_server>> start(const proto::Http& options,
                                                            router routes, error_form form = {});
  ~http_server();

  // Where it listens. Port 0 of the configuration has become a free one.
  uint16_t port() const;
  const std::string& address() const;            // "127.0.0.1:8080"
  const net::tls_context* certificates() const;  // null: plain HTTP
  // Applies new limits and keys. The address stays; open connections keep the limit of
  // their headers.
  void change(const proto::Http& options);
  // Takes no more requests, gives the handlers in progress a second to respond, and ends the
  // thread. Later responses are dropped.
  void stop();

 private:
  struct core;
  explicit http_server(std::shared_ptr<core> c);
  std::shared_ptr<core> core_;
};

}  // namespace dunlin::api
