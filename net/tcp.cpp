#include "net/tcp.hpp"

#include <absl/strings/str_cat.h>
#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <cstring>
#include <iterator>

#include "base/host_port.hpp"
#include "base/log.hpp"

namespace dunlin::net {
namespace {

constexpr int backlog = 4096;

// Writes what getnameinfo() would write, which takes longer than all the rest of accepting.
std::string to_text(const sockaddr_in& a) {
  char text[sizeof "255.255.255.255:65535"];
  const auto* byte = reinterpret_cast<const uint8_t*>(&a.sin_addr);
  char* p = text;
  for (int i = 0; i < 4; ++i) {
    p = std::to_chars(p, std::end(text), byte[i]).ptr;
    *p++ = i < 3 ? '.' : ':';
  }
  p = std::to_chars(p, std::end(text), ntohs(a.sin_port)).ptr;
  return {text, p};
}

std::string to_text(const sockaddr_storage& a) {
  if (a.ss_family == AF_UNIX) return "unix";
  if (a.ss_family == AF_INET) return to_text(reinterpret_cast<const sockaddr_in&>(a));
  char host[NI_MAXHOST], port[NI_MAXSERV];
  if (::getnameinfo(reinterpret_cast<const sockaddr*>(&a), sizeof a, host, sizeof host, port,
                    sizeof port, NI_NUMERICHOST | NI_NUMERICSERV) != 0)
    return "unknown";
  return "[" + std::string(host) + "]:" + port;
}

absl::Status cannot_listen(const std::string& address, int error) {
  std::string hint;
  if (error == EADDRINUSE)
    hint = ". Hint: another program listens there; stop it or choose another port (see: ss -ltnp)";
  if (error == EACCES) hint = ". Hint: ports below 1024 need root or CAP_NET_BIND_SERVICE";
  if (error == EADDRNOTAVAIL) hint = ". Hint: no interface of this machine has that address";
  return absl::UnavailableError(
      absl::StrCat("cannot listen on ", address, ": ", std::strerror(error), hint));
}

// Accepted sockets inherit the options of the one that listens.
void set_options(int fd) {
  const int on = 1;
  ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  // The kernel finds a peer that has gone without a word, also where the client wants no MQTT
  // keep-alive: after five silent minutes it asks four times, so that a mobile network may be away
  // for a while. For output that is not acknowledged it takes a quarter of an hour by itself.
  const int silent_s = 300, between_s = 30, times = 4;
  ::setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  set_keep_alive_idle(fd, silent_s);
  ::setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &between_s, sizeof between_s);
  ::setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &times, sizeof times);
}

// "unix:" and the process at the other end.
std::string unix_peer(int fd) {
  ucred who{};
  socklen_t n = sizeof who;
  const bool known = ::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &n) == 0;
  return known ? "unix:" + std::to_string(who.pid) : "unix";
}

bool has_backlog(int listening) {
  pollfd p{listening, POLLIN, 0};
  return ::poll(&p, 1, 0) > 0;
}

}  // namespace

void set_keep_alive_idle(int fd, uint32_t seconds) {
  ::setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof seconds);
}

absl::StatusOr<int> bind_tcp(const std::string& address) {
  const auto parts = split_host_port(address);
  if (!parts)
    return absl::InvalidArgumentError(
        absl::StrCat("listener address \"", address, "\" has no port. Hint: \"127.0.0.1:1883\""));
  const std::string host(parts->host), port(parts->port);
  addrinfo hints{}, *found = nullptr;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV;
  const bool any = host.empty() || host == "*";
  if (const int rc = ::getaddrinfo(any ? nullptr : host.c_str(), port.c_str(), &hints, &found); rc)
    return absl::InvalidArgumentError(
        absl::StrCat("listener address \"", address, "\": ", ::gai_strerror(rc)));
  const int fd = ::socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  set_options(fd);
  const bool ok = fd >= 0 && ::bind(fd, found->ai_addr, found->ai_addrlen) == 0;
  const int error = errno;
  ::freeaddrinfo(found);
  if (ok) return fd;
  if (fd >= 0) ::close(fd);
  return cannot_listen(address, error);
}

absl::StatusOr<int> bind_unix(const std::string& path, uint32_t mode) {
  sockaddr_un a{};
  a.sun_family = AF_UNIX;
  if (path.size() >= sizeof a.sun_path)
    return absl::InvalidArgumentError(absl::StrCat("the path ", path, " is too long for a socket"));
  std::memcpy(a.sun_path, path.data(), path.size());
  const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return cannot_listen(path, errno);
  const auto* address = reinterpret_cast<const sockaddr*>(&a);
  struct stat there {};
  if (::lstat(path.c_str(), &there) == 0) {
    const bool live =
        !S_ISSOCK(there.st_mode) || ::connect(fd, address, sizeof a) == 0 || errno != ECONNREFUSED;
    if (live) {
      ::close(fd);
      return absl::UnavailableError(
          absl::StrCat("cannot listen on ", path,
                       S_ISSOCK(there.st_mode) ? ": another process listens there"
                                               : ": the file exists and is not a socket",
                       ". Hint: stop that process, or choose another path"));
    }
    ::unlink(path.c_str());  // left by a process that is gone
  }
  if (::bind(fd, address, sizeof a) == 0 && ::chmod(path.c_str(), mode) == 0) return fd;
  const int error = errno;
  ::close(fd);
  return cannot_listen(path, error);
}

std::string local_address(int fd) {
  sockaddr_storage a{};
  socklen_t n = sizeof a;
  if (::getsockname(fd, reinterpret_cast<sockaddr*>(&a), &n) != 0) return "unknown";
  if (a.ss_family == AF_UNIX) return reinterpret_cast<const sockaddr_un&>(a).sun_path;
  return to_text(a);
}

tcp_listener::tcp_listener(int fd, std::vector<reactor*> reactors, accepted on_accept,
                           std::string file)
    : fd_(fd),
      file_(std::move(file)),
      reactors_(std::move(reactors)),
      on_accept_(std::move(on_accept)) {}

void tcp_listener::go_on() { reactors_[0]->sockets().watch_level(fd_, *this, polling::every_turn); }

tcp_listener::~tcp_listener() {
  if (fd_ >= 0) ::close(fd_);
}

absl::Status tcp_listener::start() {
  if (::listen(fd_, backlog) != 0) return cannot_listen(local_address(fd_), errno);
  watched_ = true;
  reactors_[0]->sockets().watch_level(fd_, *this, polling::every_turn);
  return absl::OkStatus();
}

void tcp_listener::unwatch() {
  if (watched_) reactors_[0]->sockets().unwatch(fd_, *this, polling::every_turn);
  watched_ = false;
  pause_.cancel();
}

void tcp_listener::stop() {
  if (fd_ < 0) return;
  unwatch();
  ::close(std::exchange(fd_, -1));
  if (!file_.empty()) ::unlink(file_.c_str());
}

int tcp_listener::hand_over() {
  unwatch();
  file_.clear();
  return std::exchange(fd_, -1);
}

void tcp_listener::on_events(uint32_t) {
  const uint64_t now_ms = reactors_[0]->now_ms();
  for (int i = 0; i < accepts_per_turn; ++i) {
    const uint64_t since_ms = waiting_since_ms_.value_or(now_ms);
    if (gate_ && !gate_->may_accept(now_ms - since_ms)) {
      if (!has_backlog(fd_)) return;
      waiting_since_ms_ = since_ms;
      return pause_for(1);
    }
    const bool is_accepted = accept_one();
    if (waiting_since_ms_ && !has_backlog(fd_)) waiting_since_ms_.reset();
    if (!is_accepted) return;
  }
}

bool tcp_listener::accept_one() {
  sockaddr_storage from{};
  socklen_t n = sizeof from;
  const int fd =
      ::accept4(fd_, reinterpret_cast<sockaddr*>(&from), &n, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (fd < 0) {
    if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) pause(errno);
    return false;
  }
  auto peer = from.ss_family == AF_UNIX ? unix_peer(fd) : to_text(from);
  if (gate_ && gate_->divert(fd, peer)) return true;
  reactor* r = reactors_[next_++ % reactors_.size()];
  if (r == reactor::current())
    on_accept_(*r, fd, std::move(peer));
  else
    r->post([this, r, fd, peer = std::move(peer)] { on_accept_(*r, fd, peer); });
  return true;
}

void tcp_listener::pause(int error) {
  log::error("accept_paused", {{"why", std::strerror(error)},
                               {"for_ms", pause_ms},
                               {"hint", "raise the limit of open files (ulimit -n)"}});
  pause_for(pause_ms);
}

void tcp_listener::pause_for(uint64_t ms) {
  reactors_[0]->sockets().unwatch(fd_, *this, polling::every_turn);
  reactors_[0]->timers().set(pause_, reactors_[0]->now_ms() + ms);
}

}  // namespace dunlin::net
