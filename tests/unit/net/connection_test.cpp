// Connections on a reactor that the test runs by hand.
#include "net/connection.hpp"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <caf/all.hpp>

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "net/tcp.hpp"
#include "tests/fakes/fake_connection.hpp"

namespace dunlin::net {
namespace {

class Connection : public testing::Test {
 protected:
  // Takes packets of 1,000 bytes.
  struct reader final : consumer {
    size_t consume(std::string_view bytes) override {
      ++calls;
      if (bytes.size() < packet) {
        connection->await_packet(packet);
        return 0;
      }
      taken += packet;
      return packet;
    }
    void on_closed() override {}
    void on_drained() override {}
    static constexpr size_t packet = 1000;
    connection_ptr connection;
    size_t calls = 0, taken = 0;
  };

  caf::actor_system_config config_;
  caf::actor_system system_{config_};
  std::unique_ptr<reactor> r_ = std::make_unique<reactor>(system_, 0, [] { return uint64_t{1}; });
};

TEST_F(Connection, SingleBytesOfAPacketWaitForItsEnd) {
  reader in;
  const auto c = fakes::fake_connection::make(*r_);
  in.connection = c;
  const auto on_reactor = [this](std::function<void()> f) {
    r_->post(std::move(f));
    r_->run_until_idle();
  };
  on_reactor([&] {
    c->set_consumer(&in);
    c->start_reading();
  });
  for (size_t i = 0; i < 2 * reader::packet; ++i) on_reactor([&] { c->inject("x"); });
  EXPECT_EQ(in.taken, 2 * reader::packet);
  EXPECT_LE(in.calls, 4u) << "with the first byte of each packet and with its last";
  on_reactor([&] { c->close(); });
}

TEST_F(Connection, APeerThatStillWritesCanReadWhyItWasCut) {
  int fds[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds), 0);
  connection_ptr c;
  r_->post([&] { c.reset(new connection(*r_, fds[0], "peer"), false); });
  r_->run_until_idle();
  const std::string more(10'000, 'x');
  ASSERT_GT(::send(fds[1], more.data(), more.size(), MSG_NOSIGNAL), 0);
  r_->post([&] {
    c->out() += "why";
    c->close(net::connection::ending::lingering);
  });
  r_->run_until_idle();
  EXPECT_TRUE(c->closed());
  EXPECT_EQ(r_->count().connections.value(), 0u);
  for (int i = 0; i < 100; ++i) {
    ASSERT_GT(::send(fds[1], more.data(), more.size(), MSG_NOSIGNAL), 0) << "after " << i;
    r_->run_until_idle();
  }
  char got[10];
  EXPECT_EQ(::recv(fds[1], got, sizeof got, 0), 3);
  EXPECT_EQ(::recv(fds[1], got, sizeof got, 0), 0);
  ::close(fds[1]);
  r_->run_until_idle();
}

TEST_F(Connection, TheKernelLooksForPeersThatAreGone) {
  const auto listening = bind_tcp("127.0.0.1:0");
  ASSERT_TRUE(listening.ok());
  ASSERT_EQ(::listen(*listening, 1), 0);
  sockaddr_in to{};
  socklen_t n = sizeof to;
  ASSERT_EQ(::getsockname(*listening, reinterpret_cast<sockaddr*>(&to), &n), 0);
  const int peer = ::socket(AF_INET, SOCK_STREAM, 0);
  ASSERT_EQ(::connect(peer, reinterpret_cast<sockaddr*>(&to), sizeof to), 0);
  const int accepted = ::accept(*listening, nullptr, nullptr);
  int on = 0, silent_s = 0;
  n = sizeof on;
  EXPECT_EQ(::getsockopt(accepted, SOL_SOCKET, SO_KEEPALIVE, &on, &n), 0);
  EXPECT_EQ(::getsockopt(accepted, IPPROTO_TCP, TCP_KEEPIDLE, &silent_s, &n), 0);
  EXPECT_EQ(on, 1);
  EXPECT_LE(silent_s, 600);
  for (const int fd : {*listening, peer, accepted}) ::close(fd);
}

}  // namespace
}  // namespace dunlin::net
