// What the node does with a client that does not read, that sends half packets, or that it could
// not read in time.
#include <gmock/gmock.h>

#include <string>

#include "base/crypto.hpp"
#include "base/log.hpp"
#include "tests/fakes/log_lines.hpp"
#include "tests/sim/sim_test.hpp"

namespace dunlin::sim {
namespace {

using mqtt::reason;

class SocketSim : public SimTest {
 protected:
  static proto::Limits small_output() {
    proto::Limits l;
    l.set_output_high_bytes(4096);
    l.set_output_low_bytes(1024);
    return l;
  }
  uint64_t disconnected(reason r) {
    uint64_t n = 0;
    for (size_t i = 0; i < world_->reactors(); ++i)
      n += world_->reactor(i).count().disconnects[r].value();
    return n;
  }
  static std::string many(size_t n, const std::string& packet) {
    std::string out;
    for (size_t i = 0; i < n; ++i) out += packet;
    return out;
  }
};

TEST_F(SocketSim, AClientThatDoesNotReadIsNotReadEither) {
  world& w = start(small_output());
  const std::string ping("\xC0\x00", 2);
  const std::string refused("\x32\x0B\x00\x05$SYS/\x00\x01\x00x", 13);  // answered with a reason
  for (const auto& packet : {ping, refused}) {
    client& c = ready("c");
    c.connection().block();
    constexpr size_t packets = 200'000;
    c.send_bytes(many(packets, packet));
    w.run();
    EXPECT_GT(c.connection().unread(), 0u);
    // What one read of 64 KiB brings may be above the limit.
    EXPECT_LT(c.connection().unsent(), 2 * 4096u + 64 * 1024 * 8);
    EXPECT_TRUE(c.open());
    c.connection().unblock();
    w.run();
    EXPECT_EQ(c.connection().unread(), 0u) << "the node reads on when the client does";
    EXPECT_EQ(c.take_packets().size(), packets);
  }
}

TEST_F(SocketSim, AClientThatReadsNothingIsCutAndASlowOneIsNot) {
  proto::Limits limits = small_output();
  limits.set_output_timeout_s(10);
  world& w = start(limits);
  client& deaf = ready("deaf");
  client& slow = ready("slow");
  client& p = ready("p");
  subscribe(deaf, "t", 0);
  subscribe(slow, "t", 0);
  for (client* c : {&deaf, &slow}) c->connection().block();
  for (int i = 0; i < 20; ++i) p.publish("t", std::string(1000, 'x'));
  w.run();
  for (int i = 0; i < 9; ++i) {
    w.advance(1000);
    slow.connection().unblock(1);
  }
  EXPECT_TRUE(deaf.open());
  log::configure(log::level::warn, log::format::text);
  fakes::log_lines logged;
  for (int i = 0; i < 30; ++i) {
    w.advance(1000);
    slow.connection().unblock(1);
  }
  EXPECT_THAT(logged.end(), testing::ContainsRegex("client_id=deaf .*output_timeout_s"));
  EXPECT_FALSE(deaf.open());
  EXPECT_TRUE(slow.open()) << "it takes a byte each second";
  EXPECT_EQ(disconnected(reason::quota_exceeded), 1u);
}

TEST_F(SocketSim, PacketsThatWaitInTheSocketCountBeforeKeepAliveJudges) {
  world& w = start();
  client& pings = ready("pings", {.keep_alive_s = 8});
  client& silent = ready("silent", {.keep_alive_s = 8});
  client& late = w.make_client("late");
  w.open(late);
  w.run();
  pings.ping();
  late.connect(w.reactor(0));
  w.pass(20'000);  // the process stood still
  w.run();
  EXPECT_EQ(pings.take(), "pingresp");
  EXPECT_EQ(silent.take(), "disconnect 8D; closed");
  EXPECT_EQ(late.take(), "connack 00") << "its CONNECT came within connect_timeout_ms";
}

TEST_F(SocketSim, AHalfPacketDoesNotKeepAClientAlive) {
  world& w = start();
  client& c = ready("c", {.keep_alive_s = 2});
  c.send_bytes(std::string("\x30\x7F\x00\x01t", 5));
  for (int i = 0; i < 2; ++i) {
    w.advance(1000);
    c.send_bytes("x");
  }
  EXPECT_TRUE(c.open());
  w.advance(1200);
  EXPECT_EQ(c.take(), "disconnect 8D; closed");
}

TEST_F(SocketSim, ALongConnectIsRefusedAsSoonAsItsLengthIsKnown) {
  proto::Limits limits;
  limits.set_connect_bytes_max(1000);
  world& w = start(limits);
  const auto begins = [&](const std::string& head) {
    client& c = w.make_client("c");
    w.open(c);
    c.send_bytes(head);
    w.run();
    return c.take();
  };
  EXPECT_EQ(begins(std::string("\x10\xE8\x07\x00\x04MQTT\x05", 10)), "connack 95; closed");
  EXPECT_EQ(begins(std::string("\x10\xE8\x07\x00\x04MQTT\x04", 10)), "closed");
  EXPECT_EQ(begins(std::string("\x10\xE0\x07\x00\x04MQTT\x05", 10)), "") << "1,000 bytes may come";
  client& c = ready("c");
  c.publish("t", std::string(5000, 'x'), 1);
  w.run();
  EXPECT_EQ(c.take(), "puback 1 10") << "the limit is for CONNECT alone";
}

TEST_F(SocketSim, AClientOfMqtt31MayHaveALongId) {
  world& w = start();
  client& c = w.make_client(std::string(200, 'i'), v31);
  w.connect(c);
  EXPECT_EQ(c.take(), "connack 00");
}

TEST_F(SocketSim, APasswordWithAScramLineIsCheckedWhileTheClientWaits) {
  world& w = start();
  const auto users = std::make_shared<access::user_table>("secret");
  users->add_verifier("ann", access::make_verifier("right", "salt", access::scram_iterations_min));
  w.change_settings([&](settings& s) { s.users = users; });
  const auto login = [&](std::string_view user, std::string_view password) {
    client& c = w.make_client("c");
    w.open(c);
    c.connect(w.reactor(0), {.user_name = user, .password = password});
    c.ping();  // comes with CONNECT, and is for the session
    w.run();
    return c.take();
  };
  EXPECT_EQ(login("ann", "wrong"), "connack 86; closed");
  EXPECT_EQ(login("eve", "right"), "connack 86; closed");
  for (int i = 0; i < 2; ++i) EXPECT_EQ(login("ann", "right"), "connack 00; pingresp");
}

}  // namespace
}  // namespace dunlin::sim
