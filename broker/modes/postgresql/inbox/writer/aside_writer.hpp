// Stores the chunks that sessions set aside, in one call at a time. A reload can concern a whole
// fleet, and the claims of other clients share the connection.
#pragma once

#include <deque>
#include <functional>

#include "broker/modes/postgresql/inbox/coordinator.hpp"

namespace dunlin::inbox {

class aside_writer {
 public:
  explicit aside_writer(coordinator& c) : co_(c) {}

  void write(withheld_chunk what, std::function<void()> committed);
  void flush();

 private:
  struct request {
    withheld_chunk what;
    std::function<void()> committed;
  };

  coordinator& co_;
  std::deque<request> waiting_;
  bool is_writing_ = false;
};

}  // namespace dunlin::inbox
