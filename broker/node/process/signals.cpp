#include "broker/node/process/signals.hpp"

#include <unistd.h>

#include <chrono>
#include <csignal>
#include <mutex>
#include <utility>
#include <vector>

namespace dunlin {
namespace {

constexpr int work_waits = SIGUSR1;

std::mutex mutex;  // of waiting_work
std::vector<std::function<void()>> waiting_work;

std::vector<std::function<void()>> take_work() {
  const std::lock_guard lock(mutex);
  return std::exchange(waiting_work, {});
}

sigset_t awaited_signals() {
  sigset_t s;
  ::sigemptyset(&s);
  for (const int one : {SIGTERM, SIGINT, SIGHUP, work_waits}) ::sigaddset(&s, one);
  return s;
}

}  // namespace

void block_signals() {
  const sigset_t signals = awaited_signals();
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
}

int next_signal(std::optional<config_watch>& file, const std::function<void()>& each_second) {
  constexpr timespec between_looks{.tv_sec = 1, .tv_nsec = 0};
  const sigset_t signals = awaited_signals();
  // Frequent work must not keep it from looking at the file.
  for (auto looked = std::chrono::steady_clock::now();;) {
    const int got = ::sigtimedwait(&signals, nullptr, &between_looks);
    if (got == work_waits) {
      for (const auto& work : take_work()) work();
      if (std::chrono::steady_clock::now() - looked < std::chrono::seconds(between_looks.tv_sec))
        continue;
    } else if (got > 0) {
      return got;
    }
    looked = std::chrono::steady_clock::now();
    each_second();
    if (file && file->changed()) return SIGHUP;
  }
}

bool must_stop() {
  sigset_t waiting;
  ::sigpending(&waiting);
  return ::sigismember(&waiting, SIGTERM) || ::sigismember(&waiting, SIGINT);
}

void on_main_thread(std::function<void()> work) {
  {
    const std::lock_guard lock(mutex);
    waiting_work.push_back(std::move(work));
  }
  ::kill(::getpid(), work_waits);
}

}  // namespace dunlin
