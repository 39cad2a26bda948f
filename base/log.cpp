#include "base/log.hpp"

#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <csignal>
#include <cstdio>
#include <ctime>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include "base/log_render.hpp"
#include "base/log_writer.hpp"

namespace dunlin::log {
namespace {

using namespace std::chrono_literals;

std::string line_of(format f, level l, std::string_view event, fields values) {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const std::time_t s = std::chrono::duration_cast<std::chrono::seconds>(now).count();
  std::tm utc{};
  gmtime_r(&s, &utc);
  char day[24], time[32];
  std::strftime(day, sizeof day, "%Y-%m-%dT%H:%M:%S", &utc);
  std::snprintf(time, sizeof time, "%s.%03dZ", day, static_cast<int>(now / 1ms % 1000));
  const std::string what = render(f, l, event, values);
  return f == format::text ? std::string(time) + ' ' + what + '\n'
                           : "{\"time\":\"" + std::string(time) + "\"," + what + "}\n";
}

// The lines that wait, and the thread that writes them.
class writer {
 public:
  writer() {
    sigset_t all, before;  // the thread must not get a signal that others wait for
    sigfillset(&all);
    for (const int fault : {SIGSEGV, SIGBUS, SIGILL, SIGFPE}) sigdelset(&all, fault);  // are logged
    pthread_sigmask(SIG_BLOCK, &all, &before);
    std::thread([this] { run(); }).detach();
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
  }

  void configure(level lowest, format f) {
    lowest_.store(lowest, std::memory_order_relaxed);
    format_.store(f, std::memory_order_relaxed);
  }
  level lowest() const { return lowest_.load(std::memory_order_relaxed); }
  uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }

  void write(level l, std::string_view event, fields values) {
    if (l >= level::warn && is_repeated(l, event)) return;
    std::string line = line_of(format_.load(std::memory_order_relaxed), l, event, values);
    const std::lock_guard lock(mutex_);
    if (waiting_ == lines_max) {
      dropped_.fetch_add(1, std::memory_order_relaxed);
      return;
    }
    ++waiting_;
    text_ += line;
    changed_.notify_all();
  }

  void flush() {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, 1s, [this] { return waiting_ == 0 && !writing_; });
  }

 private:
  struct repeats {
    level severity = level::warn;
    size_t lines = 0;
  };
  using repeats_by_event = std::map<std::string, repeats, std::less<>>;

  // Whether there were enough of these lines in this second.
  bool is_repeated(level l, std::string_view event) {
    const std::lock_guard lock(mutex_);
    const auto it = repeats_.find(event);
    repeats& r = it != repeats_.end() ? it->second : repeats_[std::string(event)];
    r.severity = l;
    return ++r.lines > each_per_s;
  }

  void run() {
    ::pthread_setname_np(::pthread_self(), "log");
    auto told = std::chrono::steady_clock::now();
    uint64_t dropped_told = 0;
    std::unique_lock lock(mutex_);
    while (true) {
      changed_.wait_for(lock, 1s, [this] { return waiting_ > 0; });
      const std::string text = std::exchange(text_, {});
      waiting_ = 0;
      repeats_by_event over;
      if (const auto now = std::chrono::steady_clock::now(); now >= told + 1s) {
        told = now;
        over.swap(repeats_);
      }
      writing_ = true;
      lock.unlock();
      write_all(text + summary(over, dropped_told));
      lock.lock();
      writing_ = false;
      changed_.notify_all();
    }
  }

  std::string summary(const repeats_by_event& over, uint64_t& dropped_told) const {
    const format f = format_.load(std::memory_order_relaxed);
    std::string text;
    for (const auto& [event, r] : over)
      if (r.lines > each_per_s)
        text += line_of(f, r.severity, "lines_left_out",
                        {{"of", event}, {"lines", r.lines - each_per_s}});
    const uint64_t now = dropped();
    if (now > dropped_told)
      text += line_of(
          f, level::warn, "lines_dropped",
          {{"lines", now - dropped_told}, {"why", "the log is not being read fast enough"}});
    dropped_told = now;
    return text;
  }

  static void write_all(std::string_view rest) {
    while (!rest.empty()) {
      const ssize_t n = ::write(STDERR_FILENO, rest.data(), rest.size());
      if (n >= 0)
        rest.remove_prefix(static_cast<size_t>(n));
      else if (errno == EAGAIN)
        std::this_thread::sleep_for(10ms);
      else if (errno != EINTR)
        return;  // the log has no reader any more
    }
  }

  std::atomic<level> lowest_{level::info};
  std::atomic<format> format_{format::text};
  std::atomic<uint64_t> dropped_{0};
  std::mutex mutex_;
  std::condition_variable changed_;
  std::string text_;    // of the lines that wait
  size_t waiting_ = 0;  // their number
  bool writing_ = false;
  repeats_by_event repeats_;  // warnings and errors of this second
};

writer& the_writer() {
  static writer& w =
      *new writer;  // never destroyed, because threads may log until the process ends
  return w;
}

}  // namespace

void configure(level lowest, format f) { the_writer().configure(lowest, f); }
bool enabled(level l) { return l >= the_writer().lowest() && l != level::off; }
void write(level l, std::string_view event, fields f) {
  if (enabled(l)) the_writer().write(l, event, f);
}
void flush() { the_writer().flush(); }
uint64_t dropped() { return the_writer().dropped(); }

}  // namespace dunlin::log
