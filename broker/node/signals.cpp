#include "broker/node/signals.hpp"

namespace dunlin {

sigset_t awaited_signals() {
  sigset_t s;
  ::sigemptyset(&s);
  ::sigaddset(&s, SIGTERM);
  ::sigaddset(&s, SIGINT);
  ::sigaddset(&s, SIGHUP);
  ::sigaddset(&s, SIGUSR1);
  return s;
}

bool must_stop() {
  sigset_t waiting;
  ::sigpending(&waiting);
  return ::sigismember(&waiting, SIGTERM) || ::sigismember(&waiting, SIGINT);
}

int next_signal(const sigset_t& signals, std::optional<file_watch>& file) {
  constexpr timespec between_looks{.tv_sec = 1, .tv_nsec = 0};
  for (;;) {
    const int got =
        file ? ::sigtimedwait(&signals, nullptr, &between_looks) : ::sigwaitinfo(&signals, nullptr);
    if (got > 0) return got;
    if (file && file->changed()) return SIGHUP;
  }
}

}  // namespace dunlin
