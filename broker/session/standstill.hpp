// Notices that a reactor has stood still, as in a frozen process. What it reads then has waited in
// the sockets, and may be outdated.
//
//   standstill s(reactor);
//   if (s.has_just_ended()) ...   // on the reactor's thread
#pragma once

#include <cstdint>

#include "runtime/reactor.hpp"

namespace dunlin {

class standstill {
 public:
  explicit standstill(net::reactor& home) : home_(home) {}

  void begin_to_watch() {
    if (timer_.armed()) return;
    due_ms_ = home_.now_ms() + look_every_ms;
    home_.timers().set(timer_, due_ms_);
  }
  bool has_just_ended() const { return is_late() || home_.now_ms() < caught_up_ms_; }

 private:
  static constexpr uint64_t look_every_ms = 500, shortest_ms = 500, catch_up_ms = 5000;

  bool is_late() const { return timer_.armed() && home_.now_ms() >= due_ms_ + shortest_ms; }
  void look() {
    if (home_.now_ms() >= due_ms_ + shortest_ms) caught_up_ms_ = home_.now_ms() + catch_up_ms;
    begin_to_watch();
  }

  net::reactor& home_;
  uint64_t due_ms_ = 0, caught_up_ms_ = 0;
  net::member_timer<&standstill::look> timer_{*this};
};

}  // namespace dunlin
