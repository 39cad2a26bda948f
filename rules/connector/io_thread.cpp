#include "rules/connector/io_thread.hpp"

#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <system_error>
#include <thread>
#include <utility>

namespace dunlin::rules {
namespace {

constexpr std::chrono::seconds finish_wait_max{3};

}  // namespace

io_thread::~io_thread() {
  if (wake_fd_ >= 0) ::close(wake_fd_);
}

// Without a descriptor or a thread the task fails, and the next one tries again.
bool io_thread::start() {
  if (wake_fd_ < 0) wake_fd_ = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (wake_fd_ < 0) return false;
  try {
    std::thread([self = shared_from_this()] { self->run(); }).detach();
  } catch (const std::system_error&) {
    return false;
  }
  return running_ = true;
}

void io_thread::post(task t) {
  std::unique_lock lock(mutex_);
  if (stopping_ || (!running_ && !start())) {
    lock.unlock();
    return t(false);
  }
  tasks_.push_back(std::move(t));
  if (tasks_.size() == 1) wake();
}

void io_thread::wake() const { ::eventfd_write(wake_fd_, 1); }

void io_thread::stop() {
  const std::lock_guard lock(mutex_);
  stopping_ = true;
  if (running_) wake();
}

void io_thread::stop_and_wait() {
  stop();
  std::unique_lock lock(mutex_);
  ended_.wait_for(lock, finish_wait_max, [this] { return !running_; });
}

void io_thread::run() {
  ::pthread_setname_np(::pthread_self(), "connector");
  for (std::vector<task> due;;) {
    std::unique_lock lock(mutex_);
    due.swap(tasks_);
    const bool last = stopping_;
    lock.unlock();
    for (const task& t : due) t(true);
    due.clear();
    if (last) break;
    const sleep s = turn();
    pollfd watched[] = {{wake_fd_, POLLIN, 0}, s.also};
    ::poll(watched, 2, static_cast<int>(s.at_most.count()));
    if (eventfd_t count = 0; watched[0].revents != 0) ::eventfd_read(wake_fd_, &count);
  }
  finish();
  const std::lock_guard lock(mutex_);
  running_ = false;
  ended_.notify_all();
}

}  // namespace dunlin::rules
