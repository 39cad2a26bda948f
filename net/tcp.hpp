// Listening sockets, TCP and Unix.
//
// The node (broker/node/listeners.cpp) binds a socket first and starts to accept when everything
// else works. One reactor polls the listener, which distributes the accepted sockets to all
// reactors in turn, so that a few busy connections spread evenly:
//
//   auto fd = bind_tcp("127.0.0.1:1883");
//   tcp_listener l(*fd, reactors, [&](reactor& r, int fd, std::string peer) { ... });
//   if (auto s = l.start(); !s.ok()) ...
#pragma once

#include <absl/status/statusor.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "runtime/reactor.hpp"

namespace dunlin::net {

// Binds "127.0.0.1:1883", "[::1]:1883" or "*:1883". The error names the address and what to do.
absl::StatusOr<int> bind_tcp(const std::string& address);
// Binds a Unix socket whose file gets that mode. Replaces a file that no process listens on.
absl::StatusOr<int> bind_unix(const std::string& path, uint32_t mode);
// The idle time before TCP probes the connections that this socket accepts from now on.
void set_keep_alive_idle(int fd, uint32_t seconds);
// The address that a socket is bound to ("127.0.0.1:1883"). After a bind to port 0 it has the port
// that the system chose.
std::string local_address(int fd);

class tcp_listener final : public pollable {
 public:
  // Called on the reactor that the connection is to belong to; takes the descriptor.
  using accepted = std::function<void(reactor&, int fd, std::string peer)>;

  // stop() removes `file`, the one of a Unix socket.
  tcp_listener(int fd, std::vector<reactor*> reactors, accepted on_accept, std::string file = {});
  ~tcp_listener();
  tcp_listener(const tcp_listener&) = delete;
  tcp_listener& operator=(const tcp_listener&) = delete;

  // Limits the sockets that the listener accepts. Both run on the first reactor.
  struct gate {
    // False leaves new sockets in the kernel's backlog for a moment. `waited_ms` is the time since
    // the first such response, and returns to 0 when the backlog is empty.
    std::function<bool(uint64_t waited_ms)> may_accept;
    // True: it has taken the descriptor, in place of on_accept.
    std::function<bool(int fd, const std::string& peer)> divert;
  };
  void use(gate g) { gate_ = std::move(g); }  // before start()

  absl::Status start();  // on any thread

  // On the thread of the first reactor, or when that does not run:
  void stop();  // accepts no more connections
  // Returns the socket for another listener, which goes on where this one stops.
  int hand_over();

  void on_events(uint32_t events) override;

 private:
  static constexpr int accepts_per_turn = 8;
  // Without a free file descriptor the listener waits this long before it accepts again.
  static constexpr uint64_t pause_ms = 200;

  void unwatch();
  bool accept_one();
  void pause(int error);
  void pause_for(uint64_t ms);
  void go_on();

  int fd_;
  std::string file_;
  std::vector<reactor*> reactors_;
  accepted on_accept_;
  std::optional<gate> gate_;
  std::optional<uint64_t> waiting_since_ms_;
  member_timer<&tcp_listener::go_on> pause_{*this};
  size_t next_ = 0;
  bool watched_ = false;
};

}  // namespace dunlin::net
