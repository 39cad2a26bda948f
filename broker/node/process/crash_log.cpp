#include "broker/node/process/crash_log.hpp"

#include <dlfcn.h>
#include <execinfo.h>
#include <link.h>
#include <poll.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <chrono>
#include <climits>
#include <csignal>
#include <cstring>
#include <span>
#include <string>
#include <string_view>

#include "base/log_render.hpp"
#include "base/version.hpp"

// The handlers neither allocate nor lock, because the crashed thread may hold any lock. Abseil's
// handler does not fit: it needs frame pointers, and writes neither JSON nor offsets.
namespace dunlin {
namespace {

constexpr std::array crash_signals{SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT};
constexpr size_t crash_frames_max = 64;
// The other threads run on with whatever is corrupt, so the line must not take long.
constexpr int crash_output_wait_ms = 100;
constexpr unsigned crash_deadline_s = 5;
// Stands for a value in crash_form. The space makes the text format quote it.
constexpr std::string_view crash_gap = "? ?";

std::atomic<const std::string*> crash_form{nullptr};  // the line, without its time
std::atomic<int> crash_signal{0};

// A pipe takes a line of this size as a whole.
class crash_line {
 public:
  void add(std::string_view text) { size_ += text.copy(&bytes_[size_], room()); }
  void add(uint64_t number, int base, size_t digits_min = 1) {
    std::array<char, 20> digits{};
    const char* end = std::to_chars(digits.data(), digits.data() + digits.size(), number, base).ptr;
    const std::string_view text(digits.data(), static_cast<size_t>(end - digits.data()));
    for (size_t n = text.size(); n < digits_min; ++n) add("0");
    add(text);
  }
  // Neither format has to escape the result.
  void add_name(std::string_view name) {
    constexpr size_t name_bytes_max = 32;
    for (const char& c : name.substr(0, name_bytes_max))
      add(c < ' ' || c > '~' || c == '"' || c == '\\' ? "_" : std::string_view(&c, 1));
  }
  void write() const {
    pollfd out{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
    if (::poll(&out, 1, crash_output_wait_ms) != 1) return;
    [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, bytes_.data(), size_);
  }

 private:
  size_t room() const { return bytes_.size() - 1 - size_; }

  std::array<char, PIPE_BUF> bytes_{};
  size_t size_ = 0;
};

void add_crash_time(crash_line& line) {
  const auto now = std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
  const auto midnight = std::chrono::floor<std::chrono::days>(now);
  const std::chrono::year_month_day day(midnight);
  const std::chrono::hh_mm_ss time(now - midnight);
  const auto add = [&line](auto number, size_t digits, std::string_view after) {
    line.add(static_cast<uint64_t>(number), 10, digits);
    line.add(after);
  };
  add(static_cast<int>(day.year()), 4, "-");
  add(static_cast<unsigned>(day.month()), 2, "-");
  add(static_cast<unsigned>(day.day()), 2, "T");
  add(time.hours().count(), 2, ":");
  add(time.minutes().count(), 2, ":");
  add(time.seconds().count(), 2, ".");
  add(time.subseconds().count(), 3, "Z");
}

void add_crash_stack(crash_line& line, std::span<void* const> frames) {
  for (size_t i = 0; i < frames.size(); ++i) {
    auto address = reinterpret_cast<uintptr_t>(frames[i]);
    if (i > 0) {
      line.add(" ");
      --address;  // from the return address into the call
    }
    if (dl_find_object file{}; ::_dl_find_object(frames[i], &file) == 0) {
      address -= file.dlfo_link_map->l_addr;
      if (const std::string_view path = file.dlfo_link_map->l_name; !path.empty()) {
        line.add_name(path.substr(path.rfind('/') + 1));
        line.add("+");
      }
    } else {
      line.add("unknown+");
    }
    line.add("0x");
    line.add(address, 16);
  }
}

void write_crash(int signal, std::span<void* const> frames) {
  crash_line line;
  std::string_view rest = *crash_form.load();
  const bool is_json = rest.starts_with('"');
  const auto add_until_gap = [&] {
    const size_t gap = rest.find(crash_gap);
    line.add(rest.substr(0, gap));
    rest.remove_prefix(gap + crash_gap.size());
  };
  if (is_json) line.add(R"({"time":")");
  add_crash_time(line);
  line.add(is_json ? "\"," : " ");
  add_until_gap();
  line.add("SIG");
  line.add(::sigabbrev_np(signal));
  add_until_gap();
  std::array<char, 16> thread{};
  ::prctl(PR_GET_NAME, thread.data());
  line.add_name(thread.data());
  add_until_gap();
  add_crash_stack(line, frames);
  line.add(rest);
  line.add(is_json ? "}\n" : "\n");
  line.write();
}

// Returns only in a container's first process, to which Linux delivers no unhandled signal.
void raise_crash_signal() {
  for (const int one : crash_signals) std::signal(one, SIG_DFL);
  sigset_t only;
  ::sigemptyset(&only);
  ::sigaddset(&only, crash_signal);
  ::pthread_sigmask(SIG_UNBLOCK, &only, nullptr);
  ::raise(crash_signal);
}

[[noreturn]] void end_crashed_process(int = 0) {
  raise_crash_signal();
  ::_exit(128 + crash_signal);
}

void on_crash(int signal, siginfo_t* info, void*) {
  if (int none = 0; !crash_signal.compare_exchange_strong(none, signal))
    for (;;) ::pause();  // another thread is ending the process
  std::signal(SIGALRM, end_crashed_process);
  ::alarm(crash_deadline_s);
  std::array<void*, crash_frames_max> frames{};
  const auto count = static_cast<size_t>(::backtrace(frames.data(), frames.size()));
  const size_t own = std::min<size_t>(count, 2);  // this function, and the return from a signal
  if (log::enabled(log::level::error))
    write_crash(signal, std::span(frames).subspan(own, count - own));
  if (info->si_code == SI_USER) end_crashed_process();
  raise_crash_signal();  // if it returns, the fault recurs or abort() goes on, with a core dump
}

}  // namespace

void log_crashes(log::format format) {
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
  constexpr bool has_sanitizer = true;
#else
  constexpr bool has_sanitizer = false;
#endif
  if (has_sanitizer) return;
  const auto form_of = [](log::format f) {
    return log::render(
        f, log::level::error, "crashed",
        {{"version", version}, {"signal", crash_gap}, {"thread", crash_gap}, {"stack", crash_gap}});
  };
  // Never destroyed, because a thread may crash until the process ends.
  static const auto* const as_text = new std::string(form_of(log::format::text));
  static const auto* const as_json = new std::string(form_of(log::format::json));
  crash_form = format == log::format::json ? as_json : as_text;

  // Their first calls allocate.
  void* frame = nullptr;
  ::backtrace(&frame, 1);
  log::enabled(log::level::error);

  struct sigaction action {};
  action.sa_sigaction = on_crash;
  action.sa_flags = SA_SIGINFO;
  ::sigemptyset(&action.sa_mask);
  for (const int one : crash_signals) ::sigaddset(&action.sa_mask, one);
  for (const int one : crash_signals) ::sigaction(one, &action, nullptr);
}

}  // namespace dunlin
