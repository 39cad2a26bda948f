#include "load/team_frame.hpp"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <string_view>

#include "load/clock.hpp"
#include "load/engine.hpp"

namespace dunlin::load {

bool becomes_readable(int fd) {
  pollfd p{fd, POLLIN, 0};
  return ::poll(&p, 1, 100) > 0;
}

bool has_text_or_ended(int fd) {
  pollfd p{fd, POLLRDHUP, 0};
  char unread[team_frame::header_bytes + 1];
  return ::poll(&p, 1, 0) > 0 ||
         ::recv(fd, unread, sizeof unread, MSG_PEEK | MSG_DONTWAIT) == ssize_t(sizeof unread);
}

bool send_frame(int fd, const team_frame& f) {
  std::string bytes(1, f.type);
  for (int shift = 24; shift >= 0; shift -= 8) bytes += char(f.text.size() >> shift);
  bytes += f.text;
  for (std::string_view rest = bytes; !rest.empty();) {
    const ssize_t n = ::send(fd, rest.data(), rest.size(), MSG_NOSIGNAL);
    if (n <= 0) return false;
    rest.remove_prefix(size_t(n));
  }
  return true;
}

std::optional<team_frame> receive_frame(int fd, double seconds, bool interruptible) {
  constexpr size_t text_bytes_max = 256 << 20;
  const uint64_t end = now_ns() + to_ns(seconds);
  const auto read = [&](size_t size, std::string& into) {
    char part[1 << 16];
    while (into.size() < size) {
      if (!becomes_readable(fd)) {
        if (now_ns() > end || (interruptible && stop_requested())) return false;
        continue;
      }
      const ssize_t n = ::recv(fd, part, std::min(sizeof part, size - into.size()), 0);
      if (n <= 0) return false;
      into.append(part, size_t(n));
    }
    return true;
  };
  std::string header, text;
  if (!read(team_frame::header_bytes, header)) return std::nullopt;
  size_t size = 0;
  for (size_t i = 1; i < team_frame::header_bytes; ++i) size = size << 8 | uint8_t(header[i]);
  if (size > text_bytes_max || !read(size, text)) return std::nullopt;
  return team_frame{header[0], std::move(text)};
}

}  // namespace dunlin::load
