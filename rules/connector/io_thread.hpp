// The thread of a connector's client: runs posted tasks, then the client's own I/O, then sleeps.
// It starts with the first task, so a connector that nobody uses costs nothing.
//
// Used by rules/kafka and broker/bridge.
//
//   auto client = std::make_shared<my_client>();  // derived from io_thread
//   client->post([=](bool open) { open ? client->send(x) : fail(x); });
//   client->stop();
#pragma once

#include <poll.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

namespace dunlin::rules {

class io_thread : public std::enable_shared_from_this<io_thread> {
 public:
  using clock = std::chrono::steady_clock;
  // Runs exactly once: on the thread with true, or with false if the thread does not run any more.
  using task = std::function<void(bool open)>;

  io_thread() = default;
  io_thread(const io_thread&) = delete;
  virtual ~io_thread();

  // These three from any thread.
  void post(task t);
  // Returns at once. The thread keeps the object alive until finish() has returned.
  void stop();
  // Also waits for that, but not for a server that does not respond.
  void stop_and_wait();

 protected:
  struct sleep {
    std::chrono::milliseconds at_most{250};
    pollfd also = {-1, 0, 0};
  };
  // After each wake-up.
  virtual sleep turn() = 0;
  // Answers every open call, then disconnects.
  virtual void finish() = 0;

  int wake_fd() const { return wake_fd_; }  // an eventfd: writing to it ends the sleep
  const std::atomic<bool>& stopping() const { return stopping_; }

 private:
  bool start();
  void run();
  void wake() const;

  std::mutex mutex_;
  std::condition_variable ended_;
  std::vector<task> tasks_;
  bool running_ = false;
  std::atomic<bool> stopping_{false};
  int wake_fd_ = -1;
};

}  // namespace dunlin::rules
