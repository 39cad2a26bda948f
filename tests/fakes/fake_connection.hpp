// A client's connection in memory: the test is the network.
//
// The simulations use it. Bytes and signals reach the connection in its reactor's next turn, as
// from a socket:
//   auto c = fake_connection::make(reactor);  c->inject(bytes);  ...  c->take_output();
#pragma once

#include <algorithm>
#include <cstring>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "net/connection.hpp"

namespace dunlin::fakes {

class fake_connection final : public net::connection {
 public:
  static caf::intrusive_ptr<fake_connection> make(net::reactor& r, std::string peer = "fake:1",
                                                  net::peer_kind kind = net::peer_kind::client) {
    return {new fake_connection(r, std::move(peer), std::make_shared<wire>(), kind), false};
  }

  void inject(std::string_view bytes) {
    wire_->input.append(bytes);
    signal(EPOLLIN);
  }
  // The peer closes its end; what it sent before is still read.
  void hang_up() {
    wire_->hung_up = true;
    signal(EPOLLIN | EPOLLRDHUP);
  }
  // The peer takes no output any more, or that many bytes, or everything again.
  void block() { wire_->room = 0; }
  void unblock(size_t room = ~size_t{0}) {
    wire_->room = room;
    signal(EPOLLOUT);
  }

  std::string take_output() { return std::exchange(wire_->output, {}); }
  std::string_view peek_output() const { return wire_->output; }
  size_t unread() const { return wire_->input.size(); }

 private:
  struct wire {
    std::string input, output;
    bool hung_up = false;
    size_t room = ~size_t{0};  // how many bytes the peer takes
  };
  class stream final : public net::byte_stream {
   public:
    explicit stream(std::shared_ptr<wire> w) : wire_(std::move(w)) {}

    long read_some(char* into, size_t max) override {
      std::string& input = wire_->input;
      const size_t n = std::min(max, input.size());
      if (n == 0) return wire_->hung_up ? 0 : would_block;
      std::memcpy(into, input.data(), n);
      input.erase(0, n);
      return static_cast<long>(n);
    }
    long write_some(const char* from, size_t size) override {
      if (wire_->hung_up) return failed;
      const size_t n = std::min(size, wire_->room);
      if (n == 0) return would_block;
      if (wire_->room != ~size_t{0}) wire_->room -= n;
      wire_->output.append(from, n);
      return static_cast<long>(n);
    }
    bool emptied() const override { return wire_->input.empty(); }
    int end() override { return -1; }

   private:
    const std::shared_ptr<wire> wire_;
  };

  fake_connection(net::reactor& r, std::string peer, std::shared_ptr<wire> w, net::peer_kind kind)
      : connection(r, -1, std::move(peer), std::make_unique<stream>(w), {}, kind),
        wire_(std::move(w)) {}

  // On the reactor that the connection belongs to when the signal arrives.
  void signal(uint32_t events) {
    reactor().post([c = caf::intrusive_ptr<fake_connection>(this), events] {
      if (c->closed()) return;
      if (c->moving() || &c->reactor() != net::reactor::current()) return c->signal(events);
      c->on_events(c->wire_->hung_up ? events | EPOLLRDHUP : events);  // as epoll does
    });
  }

  const std::shared_ptr<wire> wire_;  // the stream ends before the test has read all output
};

}  // namespace dunlin::fakes
