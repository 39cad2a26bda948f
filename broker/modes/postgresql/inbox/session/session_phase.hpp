// The life of a session from its claim to its release. Pure.
//
//   installed -> connected -> ending -> [will_waits ->] flushing -> flushed -> released
//
// A session that only publishes a will is never connected.
#pragma once

#include <cstdint>
#include <utility>

#include "base/invariant.hpp"

namespace dunlin::inbox {

class session_phase {
 public:
  // -- at any time --
  // The coordinator knows the session, so a release can no longer overtake its claim.
  void note_registered() { registered_ = true; }
  void note_revoked() { revoked_ = true; }
  void note_will_published() { published_will_ = true; }
  // A QoS 0 will is due, and must not pass the client's uncommitted messages.
  void defer_will() { will_deferred_ = true; }

  // -- the steps, in their order --
  void connect() {
    DUNLIN_INVARIANT(at_ == step::installed);
    at_ = step::connected;
  }
  void disconnect() {
    DUNLIN_INVARIANT(at_ <= step::connected);
    at_ = step::ending;
  }
  // The last read has sent its messages. True: the flush begins. False: the will waits for them.
  bool end_reading() {
    DUNLIN_INVARIANT(at_ == step::ending);
    at_ = will_deferred_ ? step::will_waits : step::flushing;
    return !will_deferred_;
  }
  // They have committed, or the database is down. True: the will leaves, then the flush begins.
  bool end_will_wait() { return advance(step::will_waits, step::flushing); }
  // All writes of the session have committed.
  void end_flush() {
    DUNLIN_INVARIANT(at_ == step::flushing);
    at_ = step::flushed;
  }
  // True, once: the release is sent now. It waits for the receivers of the will, unless a CONNECT
  // does: the inboxes have the will, and slow subscribers or rules must not delay the client.
  bool release(bool has_unanswered_batches) {
    if (!registered_ || (published_will_ && has_unanswered_batches && !revoked_)) return false;
    return advance(step::flushed, step::released);
  }

  bool is_connected() const { return at_ == step::connected; }
  bool has_ended() const { return at_ > step::connected; }
  bool is_released() const { return at_ == step::released; }
  bool will_waits() const { return at_ == step::will_waits; }
  bool has_deferred_will() const { return will_deferred_; }
  bool is_registered() const { return registered_; }
  bool is_revoked() const { return revoked_; }

 private:
  enum class step : uint8_t {
    installed,
    connected,
    ending,
    will_waits,
    flushing,
    flushed,
    released,
  };
  bool advance(step from, step to) {
    if (at_ != from) return false;
    at_ = to;
    return true;
  }

  step at_ = step::installed;
  bool registered_ = false, revoked_ = false, published_will_ = false, will_deferred_ = false;
};

}  // namespace dunlin::inbox
