// Messages on the disk: some kilobytes of them are one value, a piece. So a few messages can be
// read without all that was written with them.
//
//   piece_writer w(clock_ms, changes);
//   for (each message, by number) w.add(number, *msg);
//   w.end();
//   auto found = read_messages({7, 9}, clock_ms, find);
//
// Pure, a part of the segments. The key of a piece is the number of its first message.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "broker/routing/store/node_store.hpp"

namespace dunlin::store {

change remove_piece(uint64_t first);

class piece_writer {
 public:
  static constexpr size_t bytes_max = 8 << 10;  // a longer message has a piece of its own

  piece_writer(int64_t clock_ms, std::vector<change>& out) : clock_ms_(clock_ms), out_(out) {}

  // Returns whether a new piece begins with this message.
  bool add(uint64_t number, const mqtt::message& m);
  void end();
  uint64_t bytes() const { return bytes_; }  // of all pieces

 private:
  const int64_t clock_ms_;
  std::vector<change>& out_;
  uint64_t first_ = 0;
  std::string value_;    // empty: there is no piece yet
  std::string message_;  // keeps its memory for the next one
  uint64_t bytes_ = 0;
};

// Finds the last piece whose first number is not above this one.
struct piece {
  uint64_t first = 0;
  std::string value = {};
};
using find_piece = std::function<piece(uint64_t number)>;

// In the order of `numbers`. Null: the message is not there, or damaged.
std::vector<mqtt::message_ptr> read_messages(const std::vector<uint64_t>& numbers, int64_t clock_ms,
                                             const find_piece& find);

}  // namespace dunlin::store
