// The output side of a connection: the bytes that its peer has yet to take.
//
//   output.bytes(pool) += packet;
//   auto write = [fd](const char* from, size_t size) { return write_socket(fd, from, size); };
//   if (!output.send(pool, write)) close();
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "net/byte_stream.hpp"
#include "runtime/buffer_pool.hpp"

namespace dunlin::net {

class output_buffer {
 public:
  // Append here. The memory comes from the pool and goes back when everything is sent.
  [[gnu::flatten]] std::string& bytes(buffer_pool& pool) {
    if (bytes_.empty() && bytes_.capacity() <= small_string) bytes_ = pool.take();
    return bytes_;
  }
  size_t unsent() const { return bytes_.size() - sent_; }
  const char* next() const { return bytes_.data() + sent_; }
  uint64_t total_sent() const { return total_sent_; }

  // Positions count all bytes of the connection. Those from `position` on are not sent for now.
  static constexpr uint64_t no_hold = ~0ull;
  void hold_from(uint64_t position) { held_from_ = std::max(position, total_sent_); }
  size_t sendable() const { return std::min<uint64_t>(unsent(), held_from_ - total_sent_); }
  // They count as sent, so that positions never go back.
  void discard_held() {
    const size_t held = unsent() - sendable();
    bytes_.resize(bytes_.size() - held);
    total_sent_ += held;
    held_from_ = no_hold;
  }

  // After a write that would block: send() is to wait until the socket takes bytes again.
  bool blocked() const { return blocked_; }
  void unblock() { blocked_ = false; }

  // drained() answers true once, when unsent() has come down to `low_mark`.
  void notify_when_drained(size_t low_mark) {
    low_mark_ = static_cast<uint32_t>(low_mark);
    notify_ = true;
  }
  bool drained() {
    if (!notify_ || unsent() > low_mark_) return false;
    notify_ = false;
    return true;
  }

  // Calls write(from, size), which answers as byte_stream does, until everything is sent or it
  // would block; false when it has failed.
  template <class Write>
  bool send(buffer_pool& pool, Write write) {
    while (const size_t size = sendable()) {
      const long n = write(next(), size);
      if (n == byte_stream::would_block) {
        blocked_ = true;
        break;
      }
      if (n <= 0) return false;
      sent_ += static_cast<size_t>(n);
      total_sent_ += static_cast<uint64_t>(n);
    }
    if (unsent() == 0) {
      pool.give_back(std::move(bytes_));
      bytes_.clear();
      sent_ = 0;
    } else if (sent_ > sent_kept_max) {
      bytes_.erase(0, sent_);
      sent_ = 0;
    }
    return true;
  }
  void clear() {
    bytes_ = {};
    sent_ = 0;
  }

 private:
  static constexpr size_t small_string = 15;         // bytes that std::string holds in itself
  static constexpr size_t sent_kept_max = 64 << 10;  // sent bytes in front, before they are erased

  std::string bytes_;
  size_t sent_ = 0;  // of bytes_
  uint64_t total_sent_ = 0, held_from_ = no_hold;
  uint32_t low_mark_ = 0;
  bool blocked_ = false, notify_ = false;
};

}  // namespace dunlin::net
