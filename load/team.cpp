#include "load/team.hpp"

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <chrono>
#include <thread>

#include "base/host_port.hpp"
#include "load/endpoint.hpp"
#include "load/merge.hpp"

namespace dunlin::load {
namespace {

using clock = std::chrono::steady_clock;
constexpr char greeting = 'w', begin = 'b';

void limit_wait(int fd, double seconds) {
  const timeval t{.tv_sec = time_t(seconds) + 1, .tv_usec = 0};
  ::setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &t, sizeof t);
}

bool get(int fd, char wanted) {
  char c = 0;
  return ::recv(fd, &c, 1, 0) == 1 && c == wanted;
}

bool put(int fd, std::string_view text) {
  while (!text.empty()) {
    const ssize_t n = ::send(fd, text.data(), text.size(), MSG_NOSIGNAL);
    if (n <= 0) return false;
    text.remove_prefix(size_t(n));
  }
  return true;
}

std::string get_all(int fd) {
  std::string text;
  char part[1 << 16];
  for (ssize_t n = 0; (n = ::recv(fd, part, sizeof part, 0)) > 0;) text.append(part, size_t(n));
  return text;
}

int listen_at(uint16_t port) {
  const int fd = ::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1, off = 0;
  ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  ::setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);  // takes IPv4, too
  sockaddr_in6 at{};
  at.sin6_family = AF_INET6;
  at.sin6_port = htons(port);
  if (::bind(fd, reinterpret_cast<sockaddr*>(&at), sizeof at) == 0 && ::listen(fd, 64) == 0)
    return fd;
  ::close(fd);
  return -1;
}

}  // namespace

team::~team() {
  for (const int fd : others_) ::close(fd);
}

std::string team::gather() {
  if (options_.workers < 2) return {};
  return options_.worker == 0 ? wait_for_others() : find_first();
}

std::string team::wait_for_others() {
  const std::string& first = options_.first_worker;
  const auto at = split_host_port(first);
  if (!at) return "--first-worker " + first + ": write it as host:port";
  const int listener = listen_at(uint16_t(std::atoi(std::string(at->port).c_str())));
  if (listener < 0) return "--first-worker " + first + ": this port is taken";
  limit_wait(listener, options_.setup_max);
  while (others_.size() + 1 < options_.workers) {
    const int fd = ::accept(listener, nullptr, nullptr);
    if (fd < 0) break;
    limit_wait(fd, 1);
    if (get(fd, greeting))
      others_.push_back(fd);
    else
      ::close(fd);
  }
  ::close(listener);
  if (others_.size() + 1 < options_.workers)
    return std::to_string(others_.size() + 1) + " of " + std::to_string(options_.workers) +
           " workers had joined before the timeout (--setup-max)";
  for (const int fd : others_) put(fd, {&begin, 1});
  return {};
}

std::string team::find_first() {
  const auto end = clock::now() + std::chrono::duration<double>(options_.setup_max);
  std::string wrong;
  // Its name may be unknown until it has started.
  for (; clock::now() < end; std::this_thread::sleep_for(std::chrono::milliseconds(200))) {
    endpoint at;
    wrong = resolve("--first-worker", options_.first_worker, true, at);
    if (!wrong.empty()) continue;
    const int fd = ::socket(at.address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (::connect(fd, reinterpret_cast<sockaddr*>(&at.address), at.length) == 0) {
      others_.push_back(fd);
      limit_wait(fd, options_.setup_max);
      return put(fd, {&greeting, 1}) && get(fd, begin) ? "" : "worker 0 has not started";
    }
    ::close(fd);
    wrong = "worker 0 does not respond at " + options_.first_worker;
  }
  return wrong;
}

void team::merge(outcome& r) {
  if (options_.worker != 0) {
    if (!put(others_[0], write(r))) r.error = "worker 0 did not accept the result";
    return;
  }
  for (const int fd : others_) {
    limit_wait(fd, options_.setup_max + options_.drain_max);
    if (!add(get_all(fd), r) && r.error.empty()) r.error = "a worker has ended without a result";
  }
}

}  // namespace dunlin::load
