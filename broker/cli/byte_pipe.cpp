#include "broker/cli/byte_pipe.hpp"

#include <absl/strings/str_cat.h>
#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "broker/config/value.hpp"

#include "net/http_client/system_cas.hpp"

namespace dunlin::commands {
namespace {

using context_ptr = std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)>;

constexpr timeval connect_timeout{10, 0}, read_timeout{1, 0};

void set_timeout(int socket, int which, const timeval& t) {
  ::setsockopt(socket, SOL_SOCKET, which, &t, sizeof t);
}

// Returns the socket, or -1 and errno of the last address that was tried.
int dial(const addrinfo* found) {
  int socket = -1;
  for (const addrinfo* a = found; a != nullptr; a = a->ai_next) {
    socket = ::socket(a->ai_family, a->ai_socktype | SOCK_CLOEXEC, a->ai_protocol);
    if (socket < 0) continue;
    set_timeout(socket, SO_SNDTIMEO, connect_timeout);
    if (::connect(socket, a->ai_addr, a->ai_addrlen) == 0) return socket;
    const int why = errno == EINPROGRESS ? ETIMEDOUT : errno;
    ::close(socket);
    errno = why;
  }
  return -1;
}

std::string tls_error() {
  const unsigned long e = ERR_get_error();
  const char* why = e ? ERR_reason_error_string(e) : nullptr;
  return why ? why : "the peer closed the connection";
}

// The name or address that the server's certificate must have.
void expect(SSL* tls, const std::string& host) {
  in6_addr ip;
  const bool is_ip =
      ::inet_pton(AF_INET, host.c_str(), &ip) == 1 || ::inet_pton(AF_INET6, host.c_str(), &ip) == 1;
  if (is_ip) {
    X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(tls), host.c_str());
  } else {
    SSL_set_tlsext_host_name(tls, host.c_str());
    SSL_set1_host(tls, host.c_str());
  }
}

absl::StatusOr<SSL*> start_tls(int socket, const std::string& host, const pipe_options& o) {
  const auto wrong = [](const std::string& what, const std::string& hint) {
    return absl::InvalidArgumentError(absl::StrCat(what, ": ", tls_error(), ". Hint: ", hint));
  };
  const context_ptr context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  if (o.ca.empty()) {
    SSL_CTX_set_default_verify_paths(context.get());
    if (const std::string& bundle = http_client::system_cas().file; !bundle.empty())
      SSL_CTX_load_verify_file(context.get(), bundle.c_str());
  } else if (SSL_CTX_load_verify_locations(context.get(), o.ca.c_str(), nullptr) != 1) {
    return wrong(o.ca, "--ca names a PEM file with the CA of the server's certificate");
  }
  if (!o.certificate.empty() &&
      (SSL_CTX_use_certificate_chain_file(context.get(), o.certificate.c_str()) != 1 ||
       SSL_CTX_use_PrivateKey_file(context.get(), o.key.c_str(), SSL_FILETYPE_PEM) != 1))
    return wrong(o.certificate, "--cert and --key name the PEM files of the client");
  SSL* tls = SSL_new(context.get());
  expect(tls, host);
  SSL_set_fd(tls, socket);
  if (SSL_connect(tls) == 1) return tls;
  const long verified = SSL_get_verify_result(tls);
  SSL_free(tls);
  if (verified != X509_V_OK)
    return absl::InvalidArgumentError(absl::StrCat(
        "the certificate of ", o.address,
        " is not accepted: ", X509_verify_cert_error_string(verified),
        ". Hint: --ca must name its CA, and --address the host name in the certificate"));
  return wrong("the TLS handshake failed with " + o.address,
               "is this the address of a tls listener?");
}

}  // namespace

absl::StatusOr<std::unique_ptr<byte_pipe>> byte_pipe::open(const pipe_options& o) {
  const auto to = configuration::parse_address(o.address);
  if (!to)
    return absl::InvalidArgumentError(
        absl::StrCat(o.address, ": not an address. Hint: HOST:PORT, such as 127.0.0.1:1883"));
  addrinfo wanted{}, *found = nullptr;
  wanted.ai_socktype = SOCK_STREAM;
  if (const int e =
          ::getaddrinfo(to->host.c_str(), std::to_string(to->port).c_str(), &wanted, &found))
    return absl::UnavailableError(
        absl::StrCat("cannot resolve ", to->host, ": ", ::gai_strerror(e)));
  const int socket = dial(found);
  const int why = errno;
  ::freeaddrinfo(found);
  if (socket < 0)
    return absl::UnavailableError(
        absl::StrCat("cannot connect to ", o.address, ": ", std::strerror(why),
                     ". Hint: is the node running? --address names another listener"));
  const int on = 1;
  ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  SSL* tls = nullptr;
  if (o.tls) {
    set_timeout(socket, SO_RCVTIMEO, connect_timeout);
    auto started = start_tls(socket, to->host, o);
    if (!started.ok()) {
      ::close(socket);
      return started.status();
    }
    tls = *started;
  }
  set_timeout(socket, SO_RCVTIMEO, read_timeout);
  return std::unique_ptr<byte_pipe>(new byte_pipe(socket, tls));
}

byte_pipe::~byte_pipe() {
  if (tls_) SSL_shutdown(tls_);
  SSL_free(tls_);
  ::close(socket_);
}

bool byte_pipe::write(std::string_view bytes) {
  while (!bytes.empty()) {
    size_t n = 0;
    if (tls_) {
      if (SSL_write_ex(tls_, bytes.data(), bytes.size(), &n) != 1) return false;
    } else {
      const ssize_t sent = ::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (sent < 0 && errno == EINTR) continue;
      if (sent <= 0) return false;
      n = static_cast<size_t>(sent);
    }
    bytes.remove_prefix(n);
  }
  return true;
}

bool byte_pipe::read(std::string& into) {
  char buffer[16 << 10];
  if (tls_) {
    size_t n = 0;
    const int result = SSL_read_ex(tls_, buffer, sizeof buffer, &n);
    into.append(buffer, n);
    return result == 1 || SSL_get_error(tls_, result) == SSL_ERROR_WANT_READ;
  }
  const ssize_t n = ::recv(socket_, buffer, sizeof buffer, 0);
  if (n > 0) into.append(buffer, static_cast<size_t>(n));
  return n > 0 || (n < 0 && (errno == EAGAIN || errno == EINTR));
}

}  // namespace dunlin::commands
