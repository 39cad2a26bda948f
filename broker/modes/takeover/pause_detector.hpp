// Notices that a reactor was paused, as in a stopped process. What it reads then has waited in
// the sockets, and may be outdated.
//
//   pause_detector s(reactor, 500);  s.start();
//   if (s.has_just_ended()) ...   // on the reactor's thread
#pragma once

#include <cstdint>

#include "base/wall_clock.hpp"
#include "runtime/reactor.hpp"

namespace dunlin {

class pause_detector {
 public:
  // The other nodes of a cluster wait longer than this for one that is paused.
  static constexpr uint64_t noticed_elsewhere_ms = 1000;

  // It counts when a timer comes `late_ms` too late.
  pause_detector(net::reactor& home, uint64_t late_ms) : home_(home), late_ms_(late_ms) {}

  void start() {
    if (timer_.armed()) return;
    due_ms_ = home_.now_ms() + check_interval_ms;
    home_.timers().set(timer_, due_ms_);
    note_work();
  }
  // Makes began_wall_ms() exact for what the caller has just done.
  void note_work() {
    if (!is_late()) worked_ms_ = home_.now_ms();
  }
  // When the last one has ended; 0: there was none.
  uint64_t ended_ms() const { return timer_.armed() && is_late() ? home_.now_ms() : ended_ms_; }
  // The earliest wall-clock time at which it can have begun.
  int64_t began_wall_ms() const {
    return timer_.armed() && is_late() ? worked_wall_ms() : began_wall_ms_;
  }
  bool has_just_ended() const {
    return ended_ms() != 0 && home_.now_ms() < ended_ms() + catch_up_ms;
  }

 private:
  static constexpr uint64_t check_interval_ms = 500, catch_up_ms = 5000;

  bool is_late() const { return home_.now_ms() >= due_ms_ + late_ms_; }
  // By the clock of that turn, which does not move if the process freezes in the middle of it.
  int64_t worked_wall_ms() const {
    return wall_clock_ms() - static_cast<int64_t>(home_.now_ms() - worked_ms_);
  }
  void check() {
    if (is_late()) began_wall_ms_ = worked_wall_ms(), ended_ms_ = home_.now_ms();
    start();
  }

  net::reactor& home_;
  const uint64_t late_ms_;
  uint64_t due_ms_ = 0, worked_ms_ = 0, ended_ms_ = 0;
  int64_t began_wall_ms_ = 0;
  net::member_timer<&pause_detector::check> timer_{*this};
};

}  // namespace dunlin
