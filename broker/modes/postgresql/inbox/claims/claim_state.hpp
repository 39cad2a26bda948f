// What this node is doing with one client ID. Pure; claims.hpp makes the calls.
//
// The sweep can claim a session while the claim of a CONNECT is under way, so there are two states:
//   the CONNECT   none -> claiming -> granted -> none, or claiming -> blocked -> none
//   the session   none -> loading -> serving -> releasing -> none, or loading -> releasing
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/invariant.hpp"
#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin::inbox {

class claim_state {
 public:
  enum class action : uint8_t {
    none,
    claim,   // for the CONNECT that waits
    revoke,  // the session has to disconnect its client
    forget,  // nothing is left to do for this client ID
  };
  action next(bool connect_waits) const {
    if (session_ == session_step::serving && (connect_waits || revoked_claim_ == held_.claim))
      return action::revoke;
    if (session_ != session_step::none || connect_ == connect_step::claiming) return action::none;
    if (!connect_waits) return action::forget;
    return connect_ == connect_step::blocked ? action::none : action::claim;
  }

  // -- the CONNECT --
  void begin_claim() {
    DUNLIN_INVARIANT(next(true) == action::claim);
    connect_ = connect_step::claiming;
    freed_early_ = false;
  }
  // `self` is this node.
  void end_claim(const claim_result& r, int32_t self) {
    DUNLIN_INVARIANT(connect_ == connect_step::claiming);
    connect_ = connect_step::none;
    if (r.outcome == claim_outcome::created || r.outcome == claim_outcome::resumed) {
      hold(r.granted, r.outcome == claim_outcome::resumed);
      connect_ = connect_step::granted;
    } else if (r.outcome == claim_outcome::will_first) {
      hold(r.granted, false);
    } else if (r.outcome == claim_outcome::busy && r.owner != self && !freed_early_) {
      connect_ = connect_step::blocked;
      owner_ = r.owner;
    }
  }
  // The node that has to release the session or be expelled; 0: none.
  int32_t blocked_by() const { return connect_ == connect_step::blocked ? owner_ : 0; }
  // That has happened. The notification can come before the response to the claim.
  void freed() {
    freed_early_ = true;
    if (connect_ == connect_step::blocked) connect_ = connect_step::none;
  }

  // -- the session --
  void swept(const grant& g) { hold(g, false); }
  // Its row is loaded. True: it is for the CONNECT. False: it only publishes a will.
  bool open() {
    DUNLIN_INVARIANT(session_ == session_step::loading);
    if (connect_ != connect_step::granted) return false;
    connect_ = connect_step::none;
    return true;
  }
  void installed() {
    DUNLIN_INVARIANT(session_ == session_step::loading);
    session_ = session_step::serving;
  }
  // Another node wants the session. This can come before the response to that claim.
  void revoke(int64_t claim) { revoked_claim_ = std::max(revoked_claim_, claim); }
  void begin_release() {
    DUNLIN_INVARIANT(session_ == session_step::loading || session_ == session_step::serving);
    session_ = session_step::releasing;
  }
  void end_release() {
    DUNLIN_INVARIANT(session_ == session_step::releasing);
    session_ = session_step::none;
  }
  // Whether a CONNECT, at this node or another, waits for the release.
  bool release_is_awaited(bool connect_waits) const {
    return session_ == session_step::releasing && (connect_waits || revoked_claim_ == held_.claim);
  }
  const grant& held() const { return held_; }
  bool is_resumed() const { return resumed_; }
  bool is_releasing() const { return session_ == session_step::releasing; }

 private:
  enum class connect_step : uint8_t { none, claiming, blocked, granted };
  enum class session_step : uint8_t { none, loading, serving, releasing };

  void hold(const grant& g, bool resumed) {
    DUNLIN_INVARIANT(session_ == session_step::none);
    session_ = session_step::loading;
    held_ = g;
    resumed_ = resumed;
    if (connect_ == connect_step::blocked) connect_ = connect_step::none;
  }

  grant held_;
  int64_t revoked_claim_ = 0;
  int32_t owner_ = 0;
  connect_step connect_ = connect_step::none;
  session_step session_ = session_step::none;
  bool freed_early_ = false, resumed_ = false;
};

}  // namespace dunlin::inbox
