// A TCP or TLS connection to the remote broker. libcurl resolves the name, connects and verifies
// the certificate; after that no call blocks.
//
//   stream s;
//   if (auto e = s.connect(settings, stopping)) std::cout << e->text;
//   s.output() += bytes;
//   if (!s.flush() || !s.read(input)) s.close();
#pragma once

#include <array>
#include <atomic>
#include <optional>
#include <string>

#include "broker/bridge/bridge.hpp"

namespace dunlin::bridge {

class stream {
 public:
  struct error {
    bool tls = false;  // a certificate or a key is at fault
    std::string text = {};
  };

  stream() = default;
  stream(const stream&) = delete;
  ~stream() { close(); }

  // Blocks until the connection is there, the timeout has passed, or `cancel` is set.
  std::optional<error> connect(const settings& s, const std::atomic<bool>& cancel);
  void close();
  int socket() const { return socket_; }  // -1: closed

  std::string& output() { return next_; }
  size_t unsent() const { return writing_.size() - written_ + next_.size(); }
  // Both return false when the connection has ended.
  bool flush();
  bool read(std::string& into, size_t most);
  // Of the last call that has failed; may be empty.
  std::string_view last_error() const { return error_.data(); }
  // From now on, poll() reports input only when there is that much, or the connection has ended.
  void await_bytes(size_t count);

 private:
  void* curl_ = nullptr;
  std::array<char, 256> error_{};
  int socket_ = -1;
  int awaited_bytes_ = 1;
  // OpenSSL wants the same buffer when a write is repeated, so new output goes to another one.
  std::string writing_, next_;
  size_t written_ = 0;
};

}  // namespace dunlin::bridge
