// The messages between workers, on blocking sockets: a type, a length of four bytes, and text.
//
// Used by team.cpp.   send_frame(fd, {team_frame::ready, ""});  receive_frame(fd, 10, true);
#pragma once

#include <optional>
#include <string>

namespace dunlin::load {

struct team_frame {
  enum kind : char { hello = 'h', ready = 'm', failure = 'x', result = 'r' };
  static constexpr size_t header_bytes = 5;
  char type;
  std::string text;
};

bool send_frame(int fd, const team_frame& f);
// Nothing if the connection ends or the time passes, or with `interruptible` after request_stop().
std::optional<team_frame> receive_frame(int fd, double seconds, bool interruptible);
// Whether more than one empty frame is unread, or the connection has ended. Does not wait.
bool has_text_or_ended(int fd);
// Waits a tenth of a second at most.
bool becomes_readable(int fd);

}  // namespace dunlin::load
