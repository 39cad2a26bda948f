#include "rules/remoting/group_start.hpp"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>

namespace dunlin::rules::remoting {
namespace {

// A broker whose queues end at offset 5. Like RocketMQ, it serves requests concurrently, and each
// commit that finds no table of offsets for its group creates one.
class racing_broker {
 public:
  racing_broker() {
    sockaddr_in at{};
    at.sin_family = AF_INET;
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof at;
    EXPECT_EQ(bind(listener_, reinterpret_cast<sockaddr*>(&at), size), 0);
    EXPECT_EQ(listen(listener_, 1), 0);
    EXPECT_EQ(getsockname(listener_, reinterpret_cast<sockaddr*>(&at), &size), 0);
    address = "127.0.0.1:" + std::to_string(ntohs(at.sin_port));
  }
  racing_broker(const racing_broker&) = delete;
  ~racing_broker() {
    if (connection_ >= 0) close(connection_);
    close(listener_);
  }

  // Answers the requests that have arrived.
  void serve() {
    if (connection_ < 0) connection_ = accept(listener_, nullptr, nullptr);
    std::array<char, 1 << 16> buffer{};
    const ssize_t got = recv(connection_, buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (got <= 0) return;
    input_.append(buffer.data(), static_cast<size_t>(got));
    const bool had_table = !offsets.empty();
    std::string output;
    std::string_view rest = input_;
    for (frame request; take_frame(rest, request) == decoded::whole; request = {}) {
      if (request.code == request_code::commit_offset) {
        if (!had_table) offsets.clear();
        offsets[request.number("queueId").value_or(-1)] =
            request.number("commitOffset").value_or(-1);
      }
      append_frame({.fields = {{"maxOffset", "5"}, {"offset", "0"}},
                    .opaque = request.opaque,
                    .response = true},
                   output);
    }
    input_.erase(0, input_.size() - rest.size());
    EXPECT_EQ(write(connection_, output.data(), output.size()), std::ssize(output));
  }

  std::string address;
  std::map<int64_t, int64_t> offsets;  // by queue

 private:
  int listener_ = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  int connection_ = -1;
  std::string input_;
};

TEST(GroupStart, NoFirstOffsetIsLostToAConcurrentCommit) {
  for (const int32_t queues : {1, 4}) {
    racing_broker broker;
    proto::Rocketmq options;
    options.set_request_timeout_ms(30'000);
    client c(options);
    bool done = false;
    start_group(c, {{broker.address, "t", "g"}, {"t", "g", "a"}, queues, {}, 1000},
                [&done](const queue_result& r, const started_group&) {
                  EXPECT_EQ(r.what, outcome::ok);
                  done = true;
                });
    while (!done) {
      c.run_until([&done] { return done; }, std::chrono::milliseconds(5));
      broker.serve();
    }
    std::map<int64_t, int64_t> expected{{start_time_queue, 1000}};
    for (int32_t q = 0; q < queues; ++q) expected[q] = 5;
    EXPECT_EQ(broker.offsets, expected);
  }
}

}  // namespace
}  // namespace dunlin::rules::remoting
