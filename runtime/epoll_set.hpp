// The sockets that one reactor waits for, registered with the kernel's epoll.
//
// Connections and listeners are pollable. All but wake() belongs to the reactor's thread:
//   r.sockets().watch(fd, connection);      // connection.on_events(...) is called from now on
//   r.sockets().unwatch(fd, connection);    // and from now on no more
#pragma once

#include <sys/epoll.h>

#include <atomic>
#include <cstdint>
#include <mutex>

namespace dunlin::net {

class pollable {
 public:
  // Called with the epoll events since the last call.
  virtual void on_events(uint32_t events) = 0;

 protected:
  ~pollable() = default;
};

// Ready sockets are served in rotation, which can take seconds when thousands of clients are busy.
// A socket that is polled in every turn can get an event twice.
enum class polling : uint8_t { in_rotation, every_turn };

class epoll_set {
 public:
  epoll_set();
  ~epoll_set();
  epoll_set(const epoll_set&) = delete;
  epoll_set& operator=(const epoll_set&) = delete;

  // Reports each change once (edge-triggered), so that a read costs no epoll_ctl.
  void watch(int fd, pollable& p, polling when = polling::in_rotation) {
    add(fd, &p, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, when);
  }
  // Reports input until it has been read (level-triggered): for listeners.
  void watch_level(int fd, pollable& p, polling when = polling::in_rotation) {
    add(fd, &p, EPOLLIN, when);
  }
  // `when` is as in the call that has watched it.
  void unwatch(int fd, pollable& p, polling when = polling::in_rotation);

  // Waits for events: 0 ms does not wait, -1 waits for as long as it takes.
  void wait(int timeout_ms);
  void wake();  // ends wait(); from any thread
  // Calls on_events() for what the last wait() returned; false when that was nothing.
  bool dispatch();

 private:
  // In one turn: the other sockets wait while these are served, a fraction of a millisecond.
  static constexpr int events_max = 64;

  int open_every_turn_fd();
  void add(int fd, pollable* p, uint32_t events, polling when);

  const int fd_, wake_fd_;
  std::mutex opening_;
  std::atomic<int> every_turn_fd_ = -1;  // a second epoll instance; its sockets are also in fd_
  int count_ = 0;
  epoll_event events_[2 * events_max];
};

}  // namespace dunlin::net
