// drive FOLDER FIRST_SEED SEEDS TIMEOUT_MS PORT...: runs unsettled histories against the nodes on
// these ports of 127.0.0.1, and checks them. It stops at the first one that fails, and writes it to
// FOLDER/SEED.history. Exit code 0: passed; 1: violations; 2: invalid input.
#include <absl/strings/numbers.h>
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <fstream>
#include <iostream>
#include <thread>
#include <vector>

#include "tests/history/check.hpp"
#include "tests/unsettled/generator.hpp"

namespace dunlin::unsettled {
namespace {

// After an error, receive() reports the connection as closed.
class tcp_transport final : public transport {
 public:
  explicit tcp_transport(uint16_t port) : fd_(::socket(AF_INET, SOCK_STREAM, 0)) {
    const int on = 1;
    ::setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (::connect(fd_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
      std::cerr << "cannot connect to port " << port << "\n";
  }
  ~tcp_transport() override { ::close(fd_); }

  void send(std::string_view bytes) override {
    while (!bytes.empty()) {
      const ssize_t n = ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (n <= 0) return;
      bytes.remove_prefix(static_cast<size_t>(n));
    }
  }
  void hang_up() override { ::shutdown(fd_, SHUT_WR); }
  bool receive(std::string& into) override {
    std::array<char, 16 << 10> buffer{};
    while (true) {
      const ssize_t n = ::recv(fd_, buffer.data(), buffer.size(), MSG_DONTWAIT);
      if (n <= 0) return n < 0 && errno == EAGAIN;
      into.append(buffer.data(), static_cast<size_t>(n));
    }
  }

 private:
  const int fd_;
};

class processes final : public deployment {
 public:
  explicit processes(std::vector<uint64_t> ports) : ports_(std::move(ports)) {}

  size_t nodes() const override { return ports_.size(); }
  std::unique_ptr<transport> connect(size_t node) override {
    return std::make_unique<tcp_transport>(static_cast<uint16_t>(ports_[node]));
  }
  void wait(uint64_t ms) override { std::this_thread::sleep_for(std::chrono::milliseconds(ms)); }
  uint64_t now_ms() const override {
    return static_cast<uint64_t>((std::chrono::steady_clock::now() - began_) /
                                 std::chrono::milliseconds(1));
  }

 private:
  const std::vector<uint64_t> ports_;
  const std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
};

}  // namespace
}  // namespace dunlin::unsettled

int main(int argc, char** argv) {
  using namespace dunlin;
  std::vector<uint64_t> numbers;
  bool valid = argc >= 6;
  for (int i = 2; i < argc; ++i)
    valid = absl::SimpleAtoi(argv[i], &numbers.emplace_back()) && valid;
  if (!valid) {
    std::cerr << "usage: drive FOLDER FIRST_SEED SEEDS TIMEOUT_MS PORT...\n";
    return 2;
  }
  unsettled::processes nodes({numbers.begin() + 3, numbers.end()});
  history::report all;
  for (uint64_t seed = numbers[0]; seed < numbers[0] + numbers[1] && all.passed(); ++seed) {
    const history::events events = unsettled::generate(nodes, seed, numbers[2]);
    all.add(history::check(events, history::mode::unsettled));
    if (all.passed()) continue;
    const std::string file = std::string(argv[1]) + "/" + std::to_string(seed) + ".history";
    std::ofstream(file) << history::to_text(events);
    std::cout << "failed: " << file << "\n";
  }
  std::cout << all.text();
  return all.passed() ? 0 : 1;
}
