#include "broker/api/http_client.hpp"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http/read.hpp>
#include <boost/beast/http/string_body.hpp>
#include <boost/beast/http/write.hpp>

#include "base/host_port.hpp"
#include "broker/api/http_parser.hpp"
#include "broker/api/http_stream.hpp"
#include "net/tls_context.hpp"

namespace dunlin::api {

namespace asio = boost::asio;
namespace beast = boost::beast;
namespace http = beast::http;

namespace {

// A thousand envelopes of the queue are the longest answer.
constexpr uint64_t answer_bytes_max = 1 << 30;

struct http_address {
  std::string host, port;
  bool tls = false;
};

// Null, and why, when the file of authorities cannot be used.
net::ssl_ctx_ptr trusting(const trust& of, std::string& why) {
  net::ssl_ctx_ptr c(SSL_CTX_new(TLS_client_method()));
  SSL_CTX_set_min_proto_version(c.get(), TLS1_2_VERSION);
  SSL_CTX_set_verify(c.get(), SSL_VERIFY_PEER, nullptr);
  // A certificate in the file counts, even if it is not that of an authority.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(c.get()), X509_V_FLAG_PARTIAL_CHAIN);
  if (of.ca.empty() ? SSL_CTX_set_default_verify_paths(c.get())
                    : SSL_CTX_load_verify_locations(c.get(), of.ca.c_str(), nullptr))
    return c;
  why = of.ca + ": has no certificates in PEM that can be read";
  ERR_clear_error();
  return nullptr;
}

void expect_name(SSL* ssl, const std::string& host) {
  X509_VERIFY_PARAM* p = SSL_get0_param(ssl);
  if (X509_VERIFY_PARAM_set1_ip_asc(p, host.c_str())) return;
  X509_VERIFY_PARAM_set1_host(p, host.c_str(), host.size());
}

// One request and its answer. Each step starts the next one; run() returns after the last step, or
// after the first that fails.
struct exchange {
  exchange(const http_address& to, const std::string& method, const std::string& path,
           const std::string& body, const std::string& key, SSL_CTX* tls)
      : stream(asio::ip::tcp::socket(io), tls) {
    const bool ipv6 = to.host.find(':') != std::string::npos;
    request.method_string(method);
    request.target(path);
    request.set(http::field::host, (ipv6 ? '[' + to.host + ']' : to.host) + ':' + to.port);
    request.set(http::field::connection, "close");
    request.set(http::field::user_agent, "dunlin");  // else the answer is for version 0.2
    if (!key.empty()) request.set(http::field::authorization, "Bearer " + key);
    if (!body.empty()) request.set(http::field::content_type, "application/json");
    request.body() = body;
    request.prepare_payload();
    parser.body_limit(answer_bytes_max);
  }

  void run(const http_address& to, std::chrono::milliseconds timeout) {
    const auto found = asio::ip::tcp::resolver(io).resolve(to.host, to.port, failed);
    if (failed) return;
    stream.tcp().expires_after(timeout);
    stream.tcp().async_connect(found, [this](beast::error_code e, const asio::ip::tcp::endpoint&) {
      if ((failed = e)) return;
      if (stream.ssl() == nullptr) return send();
      stream.handshake(http_stream::side::client, [this](beast::error_code e) {
        if (!(failed = e)) send();
      });
    });
    io.run();
  }
  void send() {
    http::async_write(stream, request, [this](beast::error_code e, size_t) {
      if ((failed = e)) return;
      http::async_read(stream, buffer, parser, [this](beast::error_code e, size_t) { failed = e; });
    });
  }
  std::string why_not() {
    const long distrust = stream.ssl() ? SSL_get_verify_result(stream.ssl()) : X509_V_OK;
    if (distrust == X509_V_OK)
      return failed.message() + ". Hint: is the node running, and is this its http.address?";
    return std::string("its certificate is not trusted: ") +
           X509_verify_cert_error_string(distrust) +
           ". Hint: name the file of its authority with --ca";
  }

  asio::io_context io{1};
  http_stream stream;
  beast::flat_buffer buffer;
  http::request<http::string_body> request;
  http_parser<false> parser;
  beast::error_code failed;
};

absl::StatusOr<http_address> parse_url(const std::string& url) {
  const bool tls = url.starts_with("https://");
  std::string rest = tls ? url.substr(8) : url.starts_with("http://") ? url.substr(7) : url;
  while (!rest.empty() && rest.back() == '/') rest.pop_back();
  const auto [host, port] = split_host_port(rest).value_or(host_port{});
  if (host.empty() || host.find_first_of("[]/") != std::string_view::npos || port.empty() ||
      port.find_first_not_of("0123456789") != std::string_view::npos)
    return absl::InvalidArgumentError(
        url + ": not an address. Hint: http://HOST:PORT or https://HOST:PORT");
  return http_address{std::string(host), std::string(port), tls};
}

}  // namespace

absl::StatusOr<http_reply> call(const std::string& url, const std::string& method,
                                const std::string& path, const std::string& body,
                                std::chrono::milliseconds timeout, const std::string& key,
                                const trust& of) {
  const auto to = parse_url(url);
  if (!to.ok()) return to.status();
  std::string wrong;
  const auto tls = to->tls ? trusting(of, wrong) : nullptr;
  if (!wrong.empty()) return absl::InvalidArgumentError(wrong);
  exchange x(*to, method, path, body, key, tls.get());
  if (tls && !of.any_name) expect_name(x.stream.ssl(), to->host);
  if (tls) SSL_set_tlsext_host_name(x.stream.ssl(), to->host.c_str());
  x.run(*to, timeout);
  if (x.failed)
    return absl::UnavailableError("no answer from " + std::string(to->tls ? "https" : "http") +
                                  "://" + to->host + ':' + to->port + ": " + x.why_not());
  return http_reply{static_cast<int>(x.parser.get().result_int()), x.parser.get().body()};
}

}  // namespace dunlin::api
