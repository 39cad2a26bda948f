#include "runtime/epoll_set.hpp"

#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "base/log.hpp"

namespace dunlin::net {

epoll_set::epoll_set()
    : fd_(::epoll_create1(EPOLL_CLOEXEC)), wake_fd_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  if (fd_ < 0 || wake_fd_ < 0) {
    log::error("reactor_failed", {{"why", "no file descriptors left for epoll and eventfd"},
                                  {"hint", "raise the limit of open files (ulimit -n)"}});
    std::abort();
  }
  add(wake_fd_, nullptr, EPOLLIN | EPOLLET, polling::in_rotation);
}

epoll_set::~epoll_set() {
  if (every_turn_fd_ >= 0) ::close(every_turn_fd_);
  ::close(wake_fd_);
  ::close(fd_);
}

// On demand, since most reactors never need it. Without a free descriptor, the rotation has to do.
int epoll_set::open_every_turn_fd() {
  const std::lock_guard lock(opening_);  // any thread may start a listener
  if (every_turn_fd_ < 0) every_turn_fd_ = ::epoll_create1(EPOLL_CLOEXEC);
  return every_turn_fd_;
}

void epoll_set::add(int fd, pollable* p, uint32_t events, polling when) {
  epoll_event e{};
  e.events = events;
  e.data.ptr = p;
  if (when == polling::every_turn) ::epoll_ctl(open_every_turn_fd(), EPOLL_CTL_ADD, fd, &e);
  ::epoll_ctl(fd_, EPOLL_CTL_ADD, fd, &e);
}

void epoll_set::unwatch(int fd, pollable& p, polling when) {
  epoll_event unused{};
  ::epoll_ctl(fd_, EPOLL_CTL_DEL, fd, &unused);
  if (when == polling::every_turn) ::epoll_ctl(every_turn_fd_, EPOLL_CTL_DEL, fd, &unused);
  // dispatch() may be on its way to it.
  for (int i = 0; i < count_; ++i)
    if (events_[i].data.ptr == &p) events_[i].data.ptr = nullptr;
}

void epoll_set::wait(int timeout_ms) {
  count_ = ::epoll_wait(fd_, events_, events_max, timeout_ms);
  const bool has_left_some_out = count_ == events_max;
  if (has_left_some_out && every_turn_fd_ >= 0)
    count_ += std::max(0, ::epoll_wait(every_turn_fd_, events_ + count_, events_max, 0));
}

// The eventfd is edge-triggered, so nobody has to read it.
void epoll_set::wake() { ::eventfd_write(wake_fd_, 1); }

bool epoll_set::dispatch() {
  const bool any = count_ > 0;
  for (int i = 0; i < count_; ++i)
    if (auto* p = static_cast<pollable*>(events_[i].data.ptr)) p->on_events(events_[i].events);
  count_ = 0;
  return any;
}

}  // namespace dunlin::net
