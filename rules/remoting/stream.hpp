// A TCP or TLS connection to one RocketMQ server. No call blocks, so that a server which is down
// does not delay the others.
//
//   stream s("mq1:9876", nullptr, epoll);
//   s.output() += bytes;
//   if (auto failure = s.exchange(input)) std::cout << failure->error;  // after each wake-up
#pragma once

#include <netdb.h>
#include <openssl/ssl.h>

#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <string>

#include "proto/config.pb.h"
#include "rules/queue/message_queue.hpp"

namespace dunlin::rules::remoting {

struct tls_client {
  std::shared_ptr<SSL_CTX> context;  // null: the files cannot be used
  std::string server_name;
};
tls_client load_tls_client(const proto::RocketmqTls& options);

class stream {
 public:
  // `tls` is null for plain TCP, and must outlive the stream. The socket joins the `epoll` set.
  stream(std::string address, const tls_client* tls, int epoll);
  stream(const stream&) = delete;
  ~stream() { close(); }

  // Connects, writes and reads as far as possible. After a failure the stream is of no use.
  std::optional<queue_result> exchange(std::string& input);

  std::string& output() { return output_; }
  size_t unsent() const { return output_.size() - written_; }
  bool resolving() const { return state_ == state::resolving; }  // which wakes nobody
  bool open() const { return state_ == state::open; }

 private:
  enum class state : uint8_t { resolving, connecting, handshake, open };
  using address_list = std::shared_ptr<addrinfo>;
  using failure = std::optional<queue_result>;

  failure resolve();
  failure connect_next(int last_error);
  failure finish_connect();
  failure handshake();
  failure write();
  failure read(std::string& input);
  failure io_failure(int result);
  queue_result error(outcome what, const std::string& text) const;
  void watch(bool writes);
  void close();

  const std::string address_;
  const tls_client* const tls_;
  const int epoll_;
  std::string host_, port_;
  state state_ = state::resolving;
  std::future<address_list> lookup_;
  address_list addresses_;
  const addrinfo* next_address_ = nullptr;
  std::chrono::steady_clock::time_point next_address_at_;
  int fd_ = -1;
  SSL* ssl_ = nullptr;
  bool watches_writes_ = false, wants_write_ = false, has_read_ = false;
  std::string output_;
  size_t written_ = 0;
};

}  // namespace dunlin::rules::remoting
