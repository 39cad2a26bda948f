// One HTTP connection. Used by server.cpp alone, since it includes Beast.
//
// It runs on the server's thread. A handler may respond on any thread: session_host::post() brings
// the response to the server's.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http/message_generator.hpp>
#include <boost/beast/http/string_body.hpp>
#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "base/completion_guard.hpp"
#include "broker/api/http/gate.hpp"
#include "broker/api/http/parser.hpp"
#include "broker/api/http/request_limits.hpp"
#include "broker/api/http/server.hpp"
#include "broker/api/http/stream.hpp"
#include "net/tls_context.hpp"

namespace dunlin::api {

// What a session needs from its server.
class session_host {
 public:
  virtual const proto::Http& limits() const = 0;
  virtual const router& routes() const = 0;
  virtual const gate& access() const = 0;
  virtual response shape(response r) const = 0;  // gives an error the form of this server
  virtual request_limits& requests() = 0;
  // Makes room by responding early to the publish that has waited longest; with `for_body`, to one
  // that holds memory for bodies. False: none has waited long enough.
  virtual bool end_longest_publish(bool for_body) = 0;
  // Reserves memory for a request body (http.bodies_bytes_max) until the result is destroyed, on
  // any thread. Empty when there is no room.
  virtual completion_guard reserve_body(uint64_t bytes) = 0;
  virtual bool stopping() const = 0;
  virtual void ended(class http_session* s) = 0;
  // Runs f on the server's thread; from any thread. False once the server has stopped.
  virtual bool post(std::function<void()> f) = 0;

 protected:
  ~session_host() = default;
};

class http_session : public std::enable_shared_from_this<http_session> {
 public:
  // `tls`: null for plain HTTP.
  http_session(boost::asio::ip::tcp::socket socket, std::shared_ptr<session_host> host,
               net::tls_material_ptr tls);
  ~http_session();

  void start();
  void close();
  bool is_open() const { return stream_.socket().is_open(); }
  void close_if_idle();  // nothing of a request has come and none is in progress
  // Since when the node waits for the client, which has to send a request or to read a response.
  // Nothing while a handler is in progress, and when the connection is closed.
  std::optional<std::chrono::steady_clock::time_point> waits_since() const;
  // Since when a publish has waited for its receivers; nothing if none does.
  std::optional<std::chrono::steady_clock::time_point> publishes_since() const;
  bool holds_body() const { return static_cast<bool>(body_reservation_); }
  void end_publish();  // needs publishes_since()

 private:
  using error_code = boost::beast::error_code;
  void on_handshake(error_code ec);
  void skip_proxy_header();
  void read_header();
  void on_header(error_code ec);
  void read_body();
  void on_body(error_code ec);
  void on_parse_error(error_code ec);
  std::optional<response> prepare(request& into);
  bool reserve_body(uint64_t bytes);
  std::optional<failure> reserve_copies(uint64_t bytes);
  bool enter_group(const std::string& group);
  void leave_group();
  bool is_refused_page(const request& r) const;
  std::optional<response> check_access(request& r) const;
  void refuse(response r);
  void dispatch();
  bool client_has_gone();
  void watch_client();
  void write(response r);
  boost::beast::http::message_generator encode(response r) const;
  void on_written(error_code ec, bool keep_alive);
  void end();
  void linger(size_t bytes_left);
  void expire_soon();

  std::shared_ptr<session_host> host_;
  net::tls_material_ptr tls_;  // null: plain HTTP
  http_stream stream_;
  boost::asio::steady_timer next_look_;  // for a client with TLS that hangs up
  boost::beast::flat_buffer buffer_;
  std::optional<http_parser<true>> parser_;
  request request_;
  std::optional<std::string> group_;     // in which request_limits counts the request
  std::function<void()> respond_early_;  // set while a publish waits
  std::chrono::steady_clock::time_point dispatched_;
  completion_guard body_reservation_;                  // until the request is answered
  std::shared_ptr<std::function<void()>> on_hang_up_;  // of the request in progress
  std::chrono::steady_clock::time_point waits_since_;
  bool idle_ = false, at_work_ = false;
  struct {
    std::string address;
    bool on_this_machine = false;
  } client_;
  struct {
    bool head = false, keep_alive = false;
    unsigned version = 11;
    std::string origin = {};  // of http.origins: the page that asks
  } answer_;                  // how it is written
  char discard_[4096];
};

}  // namespace dunlin::api
