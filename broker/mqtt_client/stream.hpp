// An outgoing TCP or TLS connection, the base of `connection`. libcurl resolves the name, connects
// and verifies the certificate; after that no call blocks.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <optional>
#include <string>

namespace dunlin::mqtt_client {

struct endpoint {
  std::string address = {};  // host:port
  std::chrono::milliseconds timeout{0};
  bool tls = false;
  std::string ca = {};  // a PEM file; empty: the system's CAs
  std::string certificate = {}, key = {}, alpn = {};
  std::string server_name = {};  // for SNI and the certificate; empty: the host of `address`
  // OpenSSL's rules instead of libcurl's: the common name counts unless there is a DNS name, the
  // chain must end in a root, and an encrypted key prompts for its passphrase.
  bool openssl_rules = false;
};

struct open_error {
  enum kind : uint8_t { connect, handshake, ca_file, own_certificate, server_certificate };
  kind what = connect;
  std::string text = {};   // libcurl's description
  std::string cause = {};  // only the reason that the system or OpenSSL gives
};

class stream {
 public:
  stream() = default;
  stream(const stream&) = delete;
  ~stream() { close(); }

  // Blocks until the connection is there, the timeout has passed, or `cancel` is set.
  std::optional<open_error> open(const endpoint& to, const std::atomic<bool>& cancel);
  void close();
  bool connected() const { return socket_ >= 0; }

  std::string& output() { return next_; }
  size_t unsent() const { return writing_.size() - written_ + next_.size(); }
  // From now on, poll() reports input only when there is that much, or the connection has ended.
  void await_bytes(size_t count);

 protected:
  int socket() const { return socket_; }
  // Both return false when the connection has ended.
  bool write_bytes();
  bool read_bytes(std::string& into, size_t most);
  // Of the last call that has failed; may be empty.
  std::string_view last_error() const { return error_.data(); }

 private:
  void* curl_ = nullptr;
  std::array<char, 256> error_{};
  int socket_ = -1;
  int awaited_bytes_ = 1;
  // OpenSSL wants the same buffer when a write is repeated, so new output goes to another one.
  std::string writing_, next_;
  size_t written_ = 0;
};

}  // namespace dunlin::mqtt_client
