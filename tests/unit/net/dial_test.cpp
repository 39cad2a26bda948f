// Dials real sockets of this machine. The test runs the reactor by hand and moves its clock.
#include "net/dial.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <caf/all.hpp>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <memory>
#include <thread>
#include <utility>

#include "net/tcp.hpp"

namespace dunlin::net {
namespace {

class Dial : public testing::Test {
 protected:
  ~Dial() override {
    if (got_ >= 0) ::close(got_);
  }
  std::function<void(int, int)> remember() {
    return [this, used = alive_](int fd, int error) {
      ++calls_;
      got_ = fd;
      error_ = error;
    };
  }
  // The system may take a moment to tell that a connection is there.
  void wait_for_the_answer() {
    for (int i = 0; i < 1000 && calls_ == 0; ++i) {
      r_->run_until_idle();
      if (calls_ == 0) std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    r_->run_until_idle();
    EXPECT_EQ(calls_, 1);
  }

  caf::actor_system_config config_;
  caf::actor_system system_{config_};
  uint64_t now_ms_ = 1000;
  std::shared_ptr<int> alive_ = std::make_shared<int>();
  // On the heap: the stack that the address sanitizer makes of its own is not aligned for it.
  std::unique_ptr<reactor> r_ = std::make_unique<reactor>(system_, 0, [this] { return now_ms_; });
  int calls_ = 0, got_ = -1, error_ = 0;
};

int option(int fd, int level, int name) {
  int value = 0;
  socklen_t n = sizeof value;
  EXPECT_EQ(::getsockopt(fd, level, name, &value, &n), 0);
  return value;
}

TEST_F(Dial, GivesAConnectedSocketThatDoesNotBlock) {
  for (const char* address : {"127.0.0.1:0", "[::1]:0"}) {
    const auto listening = bind_tcp(address);
    if (!listening.ok() && address[0] == '[') GTEST_SKIP() << "this machine has no IPv6";
    ASSERT_TRUE(listening.ok()) << listening.status();
    ASSERT_EQ(::listen(*listening, 1), 0);
    calls_ = 0;
    dial(*r_, local_address(*listening), 5000, remember());
    EXPECT_EQ(calls_, 0);
    wait_for_the_answer();
    ASSERT_GE(got_, 0) << std::strerror(error_);
    EXPECT_EQ(error_, 0);
    EXPECT_TRUE(::fcntl(got_, F_GETFL) & O_NONBLOCK);
    EXPECT_TRUE(::fcntl(got_, F_GETFD) & FD_CLOEXEC);
    EXPECT_EQ(option(got_, IPPROTO_TCP, TCP_NODELAY), 1);
    const int accepted = ::accept(*listening, nullptr, nullptr);
    ASSERT_EQ(::send(got_, "hello", 5, 0), 5);
    char bytes[8];
    EXPECT_EQ(::recv(accepted, bytes, sizeof bytes, 0), 5);
    for (const int fd : {accepted, *listening, got_}) ::close(fd);
    got_ = -1;
  }
  now_ms_ += 10'000;
  r_->run_until_idle();
  EXPECT_EQ(calls_, 1) << "the timeout is over";
  EXPECT_EQ(alive_.use_count(), 1) << "nothing of a dial is left";
}

TEST_F(Dial, TellsThatNobodyListens) {
  const auto free = bind_tcp("127.0.0.1:0");  // bound, so that nobody else takes the port
  ASSERT_TRUE(free.ok());
  dial(*r_, local_address(*free), 5000, remember());
  wait_for_the_answer();
  EXPECT_EQ(got_, -1);
  EXPECT_EQ(error_, ECONNREFUSED);
  ::close(*free);
}

TEST_F(Dial, RefusesWhatIsNoNumericAddressAfterItHasReturned) {
  for (const char* address : {"dunlin.example:7946", "127.0.0.1", ":7946", ""}) {
    calls_ = 0;
    dial(*r_, address, 5000, remember());
    EXPECT_EQ(calls_, 0);
    r_->run_until_idle();
    EXPECT_EQ(calls_, 1) << address;
    EXPECT_EQ(got_, -1);
    EXPECT_EQ(error_, EINVAL);
  }
}

// A listener whose queue is full does not answer.
class DialOfASilentNode : public Dial {
 protected:
  void SetUp() override {
    const auto fd = bind_tcp("127.0.0.1:0");
    ASSERT_TRUE(fd.ok());
    listening_ = *fd;
    ASSERT_EQ(::listen(listening_, 0), 0);
    dial(*r_, local_address(listening_), 5000, remember());
    wait_for_the_answer();
    ASSERT_GE(got_, 0);
    first_ = std::exchange(got_, -1);
    calls_ = 0;
  }
  void TearDown() override {
    ::close(first_);
    ::close(listening_);
  }
  int listening_ = -1, first_ = -1;
};

TEST_F(DialOfASilentNode, EndsAfterTheTimeout) {
  dial(*r_, local_address(listening_), 5000, remember());
  now_ms_ += 4900;
  r_->run_until_idle();
  EXPECT_EQ(calls_, 0);
  now_ms_ += 200;
  r_->run_until_idle();
  EXPECT_EQ(calls_, 1);
  EXPECT_EQ(got_, -1);
  EXPECT_EQ(error_, ETIMEDOUT);
  EXPECT_EQ(alive_.use_count(), 1);
}

TEST_F(DialOfASilentNode, EndsWithTheReactor) {
  dial(*r_, local_address(listening_), 5000, remember());
  r_->run_until_idle();
  EXPECT_EQ(alive_.use_count(), 2);
  r_.reset();
  EXPECT_EQ(alive_.use_count(), 1);
  EXPECT_EQ(calls_, 0);
}

}  // namespace
}  // namespace dunlin::net
