// Stores the chunks that sessions set aside, and returns them, in one call at a time. A reload can
// concern a whole fleet, and the claims of other clients share the connection.
#pragma once

#include <deque>
#include <functional>
#include <utility>

#include "broker/modes/postgresql/inbox/coordinator.hpp"

namespace dunlin::inbox {

class aside_writer {
 public:
  explicit aside_writer(coordinator& c) : co_(c) {}

  void write(withheld_chunk what, std::function<void()> committed);
  void put_back(const return_request& r, std::function<void(const return_result&)> done);
  void flush();

 private:
  struct request {
    withheld_chunk what;
    std::function<void()> committed;
  };

  void flush_returns();

  coordinator& co_;
  std::deque<request> waiting_;
  std::deque<std::pair<return_request, std::function<void(const return_result&)>>> returns_;
  bool is_writing_ = false, is_returning_ = false;
};

}  // namespace dunlin::inbox
