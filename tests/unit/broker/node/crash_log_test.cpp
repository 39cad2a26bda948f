#include "broker/node/process/crash_log.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <string>
#include <thread>

#include "base/invariant.hpp"
#include "base/version.hpp"

namespace dunlin {
namespace {

using ::testing::KilledBySignal;

class CrashLog : public ::testing::Test {
 protected:
  void SetUp() override {
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    GTEST_SKIP() << "sanitizers write their own reports";
#endif
    GTEST_FLAG_SET(death_test_style, "threadsafe");
  }

  static void crash_in_thread(log::format format, void (*crash)()) {
    const rlimit no_core_file{};
    ::setrlimit(RLIMIT_CORE, &no_core_file);
    log_crashes(format);
    std::thread([crash] {
      ::pthread_setname_np(::pthread_self(), "a \"worker\"");
      crash();
    }).join();
  }
  static void write_to_protected_page() {
    void* page = ::mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    *static_cast<volatile char*>(page) = 1;
  }
  static void violate_invariant() { DUNLIN_INVARIANT(::getpid() == 0); }
  static void abort_with_full_log() {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_NONBLOCK) != 0) return;
    const std::string filler(4096, ' ');
    while (::write(ends[1], filler.data(), filler.size()) > 0) continue;
    ::fcntl(ends[1], F_SETFL, 0);
    ::dup2(ends[1], STDERR_FILENO);
    std::abort();
  }

  const std::string time_ = R"([0-9]{4}(-[0-9]{2}){2}T[0-9]{2}(:[0-9]{2}){2}\.[0-9]{3}Z)";
  const std::string version_{version};
};

TEST_F(CrashLog, AFaultIsLoggedFromItsOwnFrame) {
  EXPECT_EXIT(crash_in_thread(log::format::text, write_to_protected_page), KilledBySignal(SIGSEGV),
              time_ + " error crashed version=" + version_ +
                  R"( signal="SIGSEGV" thread="a _worker_" stack="0x[0-9a-f]+ .*libc\.so\.6\+0x)");
}

TEST_F(CrashLog, AnAbortIsLoggedAsJson) {
  EXPECT_EXIT(crash_in_thread(log::format::json, violate_invariant), KilledBySignal(SIGABRT),
              R"(\{"time":")" + time_ + R"(","level":"error","event":"crashed","version":")" +
                  version_ + R"(","signal":"SIGABRT","thread":"a _worker_","stack":"[^"]+"\})");
}

TEST_F(CrashLog, AFullLogDoesNotKeepTheProcessAlive) {
  EXPECT_EXIT(crash_in_thread(log::format::text, abort_with_full_log), KilledBySignal(SIGABRT), "");
}

}  // namespace
}  // namespace dunlin
