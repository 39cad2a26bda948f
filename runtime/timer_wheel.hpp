// A hashed timer wheel (Varghese and Lauck, scheme 6): setting, moving and cancelling a timer takes
// constant time.
//
// Each reactor has one, for keep-alive, session expiry, will delay and grace periods: many timers,
// few of which ever fire. A timer is a member of the object that it serves and takes 40 bytes. It
// fires at most one tick late, or later when more are due at once than its reactor fires in a turn.
//
//   member_timer<&session::end> keep_alive_{*this};   // a member of session
//   wheel.set(keep_alive_, now_ms + 90'000);   wheel.advance(now_ms);
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace dunlin::net {

class timer_wheel;

class timer {
 public:
  timer() = default;
  timer(const timer&) = delete;
  timer& operator=(const timer&) = delete;
  ~timer() { cancel(); }

  void cancel();
  bool armed() const { return wheel_ != nullptr; }

  void (*on_fire)(timer&) = nullptr;

 private:
  friend class timer_wheel;
  timer *previous_ = nullptr, *next_ = nullptr;
  timer_wheel* wheel_ = nullptr;
  uint64_t due_tick_ = 0;
  static constexpr uint64_t due = 0;  // this due_tick_ means: in the list of due timers
};

class timer_wheel {
 public:
  static constexpr uint64_t tick_ms = 64;

  explicit timer_wheel(uint64_t now_ms)
      : done_tick_(now_ms / tick_ms), slots_(slot_count, nullptr) {}

  // Arms or moves the timer.
  void set(timer& t, uint64_t due_ms) {
    t.cancel();
    // Rounded up: at the beginning of the tick it is in, a timer would fire early.
    uint64_t tick = due_ms / tick_ms + (due_ms % tick_ms != 0);
    if (tick <= done_tick_) tick = done_tick_ + 1;
    t.due_tick_ = tick;
    t.wheel_ = this;
    timer*& head = slot(tick);
    t.next_ = head;
    t.previous_ = nullptr;
    if (head) head->previous_ = &t;
    head = &t;
    ++armed_;
  }

  // Fires at most `max` of the timers that are due, the earliest tick first; false when more may
  // be due. on_fire may set or cancel any timer, its own included.
  bool advance(uint64_t now_ms, size_t max = UINT32_MAX) {
    collect(now_ms / tick_ms, max * checks_per_fire);
    for (; first_due_ && max > 0; --max) {
      timer* t = first_due_;
      t->cancel();
      t->on_fire(*t);
    }
    return !first_due_ && !unchecked_;
  }

  size_t armed() const { return armed_; }
  // Until then, advance() would fire nothing. It looks ahead for about a second.
  uint64_t idle_until_ms() const {
    uint64_t tick = done_tick_ + 1;
    while (tick < done_tick_ + 16 && !slots_[tick % slot_count]) ++tick;
    return tick * tick_ms;
  }

 private:
  friend class timer;
  static constexpr uint64_t slot_count = 2048;  // a lap of 131 s
  // One slot can hold the timers of all sessions, for example after a restart, and each lap checks
  // them again. So advance() checks only this many for each one that it may fire.
  static constexpr uint64_t checks_per_fire = 256;

  timer*& slot(uint64_t tick) { return slots_[tick % slot_count]; }

  // Moves what is due to the list of that name: a slot is walked once, whatever else is in it.
  void collect(uint64_t last, uint64_t checks) {
    if (armed_ == 0) {
      done_tick_ = last > done_tick_ ? last : done_tick_;
      return;
    }
    // After a long pause every slot is looked at once, not once for every lap.
    if (last > done_tick_ + slot_count) done_tick_ = last - slot_count;
    for (;; --checks) {
      while (!unchecked_ && done_tick_ < last) unchecked_ = slot(++done_tick_);
      if (!unchecked_ || checks == 0) return;
      timer& t = *unchecked_;
      unchecked_ = t.next_;
      if (t.due_tick_ <= last) append_due(t);
    }
  }
  void append_due(timer& t) {
    t.cancel();
    t.wheel_ = this;
    t.due_tick_ = timer::due;
    t.previous_ = last_due_;
    (last_due_ ? last_due_->next_ : first_due_) = &t;
    last_due_ = &t;
    ++armed_;
  }

  uint64_t done_tick_;
  size_t armed_ = 0;
  std::vector<timer*> slots_;
  timer *first_due_ = nullptr, *last_due_ = nullptr;
  timer* unchecked_ = nullptr;  // the rest of the slot that collect() has begun
};

inline void timer::cancel() {
  if (!wheel_) return;
  if (wheel_->unchecked_ == this) wheel_->unchecked_ = next_;
  const bool is_due = due_tick_ == due;
  if (previous_)
    previous_->next_ = next_;
  else
    (is_due ? wheel_->first_due_ : wheel_->slot(due_tick_)) = next_;
  if (next_)
    next_->previous_ = previous_;
  else if (is_due)
    wheel_->last_due_ = previous_;
  --wheel_->armed_;
  wheel_ = nullptr;
  previous_ = next_ = nullptr;
}

// Calls a function of the object that it belongs to.
template <auto Function>
class member_timer;
template <class Owner, void (Owner::*Function)()>
class member_timer<Function> : public timer {
 public:
  explicit member_timer(Owner& o) : owner_(o) {
    on_fire = [](timer& t) { (static_cast<member_timer&>(t).owner_.*Function)(); };
  }

 private:
  Owner& owner_;
};

}  // namespace dunlin::net
