// The part of a disk_backlog that is on the disk: a queue that is read from its front, and
// from there again when the other node was away before it has confirmed everything.
//
//   stored_frames s(std::move(disk));
//   s.append(frame, [](bool stored) { ... });
//   s.read([](std::string_view record) { return serial; }, [] { ... });
//   s.confirm(serial);  // removes it
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string_view>

#include "broker/peers/kept_frame.hpp"
#include "broker/peers/peer_disk.hpp"

namespace dunlin {

class stored_frames {
 public:
  // So many bytes are read before the first of them has to be confirmed.
  static constexpr uint64_t window_bytes = 1 << 20;

  explicit stored_frames(std::unique_ptr<peer_disk> d);

  // Returns its bytes on the disk.
  size_t append(const kept_frame& f, std::function<void(bool stored)> done);
  // Gives the next records to `send`, if the window has room, and then calls `done`. `send` returns
  // the frame's serial; 0: it was damaged.
  void read(std::function<uint64_t(std::string_view record)> send, std::function<void()> done);
  void confirm(uint64_t serial);
  void rewind();
  void clear();

  bool empty() const { return first_ == end_; }
  bool all_read() const { return next_ == end_; }
  uint64_t messages() const { return messages_; }
  uint64_t bytes() const { return bytes_; }
  uint64_t unread_bytes() const { return unread_bytes_; }

 private:
  struct read_frame {
    uint64_t serial, sequence, bytes, messages;
    bool confirmed = false;
  };
  void remove_confirmed();

  const std::unique_ptr<peer_disk> disk_;
  uint64_t first_, next_, end_;  // sequences: of the front, to be read, to be written
  uint64_t next_message_, messages_, bytes_, unread_bytes_;
  std::set<uint64_t> unwritten_;  // sequences
  std::deque<read_frame> read_;
  uint64_t in_window_ = 0;  // bytes
  enum class reading : uint8_t { no, yes, in_vain } reading_ = reading::no;
};

}  // namespace dunlin
