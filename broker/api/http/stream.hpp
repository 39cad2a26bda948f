// The socket of an HTTP connection, plain or with TLS. Beast reads and writes through it.
//
// Used by session.cpp, since it includes Asio.
//   http_stream s(std::move(socket), ssl_ctx);    // null: plain
//   s.handshake(http_stream::side::server, [](error_code ec) { ... });
#pragma once

#include <openssl/ssl.h>

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/beast/core/tcp_stream.hpp>
#include <optional>
#include <utility>

namespace dunlin::api {

class http_stream {
 public:
  using executor_type = boost::beast::tcp_stream::executor_type;
  using side = boost::asio::ssl::stream_base::handshake_type;

  http_stream(boost::asio::ip::tcp::socket socket, SSL_CTX* context) : tcp_(std::move(socket)) {
    if (context == nullptr) return;
    SSL_CTX_up_ref(context);  // the wrapper frees it
    boost::asio::ssl::context wrapper(context);
    tls_.emplace(tcp_, wrapper);
  }

  executor_type get_executor() { return tcp_.get_executor(); }
  boost::beast::tcp_stream& tcp() { return tcp_; }
  boost::asio::ip::tcp::socket& socket() { return tcp_.socket(); }
  const boost::asio::ip::tcp::socket& socket() const { return tcp_.socket(); }
  SSL* ssl() { return tls_ ? tls_->native_handle() : nullptr; }  // null: plain

  template <class Done>
  void handshake(side as, Done&& done) {
    tls_->async_handshake(as, std::forward<Done>(done));
  }
  template <class Done>
  void say_goodbye(Done&& done) {
    tls_->async_shutdown(std::forward<Done>(done));
  }

  template <class Buffers, class Done>
  auto async_read_some(const Buffers& to, Done&& done) {
    if (tls_) return tls_->async_read_some(to, std::forward<Done>(done));
    return tcp_.async_read_some(to, std::forward<Done>(done));
  }
  template <class Buffers, class Done>
  auto async_write_some(const Buffers& from, Done&& done) {
    if (tls_) return tls_->async_write_some(from, std::forward<Done>(done));
    return tcp_.async_write_some(from, std::forward<Done>(done));
  }

 private:
  boost::beast::tcp_stream tcp_;
  std::optional<boost::asio::ssl::stream<boost::beast::tcp_stream&>> tls_;
};

}  // namespace dunlin::api
