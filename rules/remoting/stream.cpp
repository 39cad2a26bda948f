#include "rules/remoting/stream.hpp"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <thread>
#include <utility>

#include "base/host_port.hpp"

#include "net/http_client/system_cas.hpp"

namespace dunlin::rules::remoting {
namespace {

// Of one call. The rest stays in the socket, which stays readable.
constexpr size_t read_bytes_max = size_t{4} << 20;
constexpr size_t write_chunk_bytes = size_t{1} << 20;
// For each address of a host but the last.
constexpr std::chrono::seconds address_timeout{2};

std::shared_ptr<addrinfo> look_up_host(const std::string& host, const std::string& port,
                                       int flags) {
  addrinfo hints{}, *found = nullptr;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;
  if (::getaddrinfo(host.c_str(), port.c_str(), &hints, &found) != 0) return nullptr;
  return {found, ::freeaddrinfo};
}

std::string errno_text(int error) { return std::generic_category().message(error); }

// Empty if the error is not one of the configuration.
std::string tls_advice(long verified, int reason) {
  if (verified == X509_V_ERR_HOSTNAME_MISMATCH || verified == X509_V_ERR_IP_ADDRESS_MISMATCH)
    return "its certificate has another name: set rocketmq.tls.server_name";
  if (verified != X509_V_OK)
    return std::string("its certificate is not trusted (") +
           X509_verify_cert_error_string(verified) + "): check rocketmq.tls.ca";
  switch (reason) {
    case SSL_R_WRONG_VERSION_NUMBER:
      return "it does not speak TLS: remove rocketmq.tls";
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return "it rejects the handshake, or this node's certificate: check rocketmq.tls.certificate";
    default:
      return {};
  }
}

}  // namespace

tls_client load_tls_client(const proto::RocketmqTls& o) {
  const std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  SSL_CTX* c = context.get();
  if (c == nullptr) return {};
  SSL_CTX_set_min_proto_version(c, TLS1_2_VERSION);
  SSL_CTX_set_verify(c, SSL_VERIFY_PEER, nullptr);
  SSL_CTX_set_mode(c, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_set_default_passwd_cb(c, [](char*, int, int, void*) { return 0; });  // never prompt
  const bool trusts = (o.ca().empty() ? SSL_CTX_set_default_verify_paths(c)
                                      : SSL_CTX_load_verify_file(c, o.ca().c_str())) == 1;
  if (const std::string& bundle = http_client::system_cas().file; o.ca().empty() && !bundle.empty())
    SSL_CTX_load_verify_file(c, bundle.c_str());
  const bool identified = o.certificate().empty() ||
                          (SSL_CTX_use_certificate_chain_file(c, o.certificate().c_str()) == 1 &&
                           SSL_CTX_use_PrivateKey_file(c, o.key().c_str(), SSL_FILETYPE_PEM) == 1);
  ERR_clear_error();
  return {trusts && identified ? context : nullptr, o.server_name()};
}

stream::stream(std::string address, const tls_client* tls, int epoll)
    : address_(std::move(address)), tls_(tls), epoll_(epoll) {
  const auto parts = split_host_port(address_).value_or(host_port{});
  host_ = parts.host;
  port_ = parts.port;
}

void stream::close() {
  SSL_free(std::exchange(ssl_, nullptr));
  if (fd_ >= 0) ::close(std::exchange(fd_, -1));
}

queue_result stream::error(outcome what, const std::string& text) const {
  return {what, 0, "RocketMQ at " + address_ + ": " + text};
}

void stream::watch(bool writes) {
  if (std::exchange(watches_writes_, writes) == writes) return;
  epoll_event event{.events = EPOLLIN | (writes ? uint32_t{EPOLLOUT} : 0u), .data = {}};
  ::epoll_ctl(epoll_, EPOLL_CTL_MOD, fd_, &event);
}

std::optional<queue_result> stream::exchange(std::string& input) {
  failure failed;
  wants_write_ = false;
  if (state_ == state::resolving) failed = resolve();
  if (!failed && state_ == state::connecting) failed = finish_connect();
  if (!failed && state_ == state::handshake) failed = handshake();
  if (!failed && state_ == state::open) {
    failed = write();
    // Also after a failed write: the input has the last responses, or the alert that says why.
    if (auto reading = read(input); reading && (!failed || failed->what == outcome::retry))
      failed = std::move(reading);
  }
  if (!failed && fd_ >= 0) watch(wants_write_ || state_ == state::connecting);
  return failed;
}

stream::failure stream::resolve() {
  if (!lookup_.valid()) addresses_ = look_up_host(host_, port_, AI_NUMERICHOST);
  if (!addresses_ && !lookup_.valid()) {
    // Not std::async, whose future would wait for the resolver when the stream is destroyed.
    std::packaged_task<address_list()> task(
        [host = host_, port = port_] { return look_up_host(host, port, 0); });
    lookup_ = task.get_future();
    try {
      std::thread(std::move(task)).detach();
    } catch (const std::system_error& e) {
      return error(outcome::retry, std::string("cannot resolve the name: ") + e.what());
    }
  }
  if (lookup_.valid()) {
    if (lookup_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return {};
    addresses_ = lookup_.get();
  }
  if (!addresses_) return error(outcome::retry, "cannot resolve the name");
  next_address_ = addresses_.get();
  return connect_next(0);
}

stream::failure stream::connect_next(int last_error) {
  while (next_address_ != nullptr) {
    const addrinfo& to = *std::exchange(next_address_, next_address_->ai_next);
    close();
    fd_ = ::socket(to.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    epoll_event event{.events = EPOLLIN | EPOLLOUT, .data = {}};
    if (fd_ < 0 || (::connect(fd_, to.ai_addr, to.ai_addrlen) != 0 && errno != EINPROGRESS) ||
        ::epoll_ctl(epoll_, EPOLL_CTL_ADD, fd_, &event) != 0) {
      last_error = errno;
      continue;
    }
    const int on = 1;
    ::setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    watches_writes_ = true;
    state_ = state::connecting;
    next_address_at_ = std::chrono::steady_clock::now() + address_timeout;
    return {};
  }
  return error(outcome::retry, "cannot connect: " + errno_text(last_error));
}

stream::failure stream::finish_connect() {
  if (pollfd ready{fd_, POLLOUT, 0}; ::poll(&ready, 1, 0) <= 0) {
    const bool late = next_address_ && std::chrono::steady_clock::now() >= next_address_at_;
    return late ? connect_next(ETIMEDOUT) : std::nullopt;
  }
  int result = 0;
  socklen_t size = sizeof result;
  ::getsockopt(fd_, SOL_SOCKET, SO_ERROR, &result, &size);
  if (result != 0) return connect_next(result);
  state_ = tls_ ? state::handshake : state::open;
  if (!tls_) return {};
  ssl_ = tls_->context ? SSL_new(tls_->context.get()) : nullptr;
  if (!ssl_) return error(outcome::misconfigured, "the files of rocketmq.tls cannot be used");
  const std::string& name = tls_->server_name.empty() ? host_ : tls_->server_name;
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl_), name.c_str()) != 1) {
    if (SSL_set1_host(ssl_, name.c_str()) != 1)
      return error(outcome::misconfigured, "rocketmq.tls.server_name is not a host name");
    SSL_set_tlsext_host_name(ssl_, name.c_str());
  }
  SSL_set_fd(ssl_, fd_);
  return {};
}

stream::failure stream::handshake() {
  ERR_clear_error();
  const int result = SSL_connect(ssl_);
  if (result != 1) return io_failure(result);
  state_ = state::open;
  return {};
}

stream::failure stream::write() {
  while (unsent() > 0) {
    const char* from = output_.data() + written_;
    const size_t size = std::min(unsent(), write_chunk_bytes);
    if (ssl_) ERR_clear_error();
    const int sent = ssl_ ? SSL_write(ssl_, from, static_cast<int>(size))
                          : static_cast<int>(::send(fd_, from, size, MSG_NOSIGNAL));
    if (sent <= 0) {
      wants_write_ = !ssl_;
      if (auto failed = io_failure(sent)) return failed;
      break;
    }
    written_ += static_cast<size_t>(sent);
  }
  if (written_ >= unsent()) output_.erase(0, std::exchange(written_, 0));
  return {};
}

stream::failure stream::read(std::string& input) {
  char buffer[64 << 10];  // larger than a TLS record, so that OpenSSL keeps nothing back
  for (size_t all = 0; all < read_bytes_max;) {
    if (ssl_) ERR_clear_error();
    const int got = ssl_ ? SSL_read(ssl_, buffer, sizeof buffer)
                         : static_cast<int>(::recv(fd_, buffer, sizeof buffer, 0));
    if (got <= 0) return io_failure(got);
    input.append(buffer, static_cast<size_t>(got));
    all += static_cast<size_t>(got);
    has_read_ = true;
  }
  return {};
}

// Nothing if the call only has to be repeated later.
stream::failure stream::io_failure(int result) {
  if (ssl_) {
    const int why = SSL_get_error(ssl_, result);
    if (why == SSL_ERROR_WANT_WRITE) wants_write_ = true;
    if (why == SSL_ERROR_WANT_WRITE || why == SSL_ERROR_WANT_READ) return {};
    const auto advice = tls_advice(SSL_get_verify_result(ssl_), ERR_GET_REASON(ERR_peek_error()));
    if (!advice.empty()) return error(outcome::misconfigured, advice);
  } else if (result < 0 && (errno == EAGAIN || errno == EINTR)) {
    return {};
  }
  if (has_read_) return error(outcome::retry, "the connection was closed");
  return error(outcome::retry, std::string("the connection was closed before any response") +
                                   (tls_ ? " (does the server speak TLS, and does it accept "
                                           "rocketmq.tls.certificate?)"
                                         : " (does the server require rocketmq.tls?)"));
}

}  // namespace dunlin::rules::remoting
