#include "broker/modes/postgresql/inbox/claims/claim_state.hpp"

#include <gtest/gtest.h>

namespace dunlin::inbox {
namespace {

class ClaimState : public ::testing::Test {
 protected:
  using action = claim_state::action;
  static constexpr int32_t self = 1, other = 2;

  void end_claim(claim_outcome outcome, int32_t owner = 0) {
    state_.end_claim({outcome, owner, {.queue = 3, .claim = 7}}, self);
  }
  void release() {
    state_.begin_release();
    EXPECT_EQ(state_.next(true), action::none);
    state_.end_release();
  }

  claim_state state_;
};

TEST_F(ClaimState, ASecondConnectWaitsForTheReleaseOfTheFirst) {
  state_.begin_claim();
  EXPECT_EQ(state_.next(true), action::none);
  end_claim(claim_outcome::resumed);
  EXPECT_TRUE(state_.open());
  EXPECT_TRUE(state_.is_resumed());
  EXPECT_EQ(state_.next(true), action::none);
  state_.installed();
  EXPECT_EQ(state_.next(false), action::none);
  EXPECT_EQ(state_.next(true), action::revoke);
  release();
  EXPECT_EQ(state_.next(true), action::claim);
  EXPECT_EQ(state_.next(false), action::forget);
}

TEST_F(ClaimState, ABusySessionIsClaimedAgainWhenItIsFree) {
  state_.begin_claim();
  end_claim(claim_outcome::busy, other);
  EXPECT_EQ(state_.blocked_by(), other);
  EXPECT_EQ(state_.next(true), action::none);
  EXPECT_EQ(state_.next(false), action::forget);
  state_.freed();
  EXPECT_EQ(state_.next(true), action::claim);
}

TEST_F(ClaimState, NotificationsCanOvertakeTheResponse) {
  state_.begin_claim();
  state_.freed();
  end_claim(claim_outcome::busy, other);
  state_.begin_claim();
  state_.revoke(7);
  end_claim(claim_outcome::created);
  state_.open();
  state_.installed();
  EXPECT_EQ(state_.next(false), action::revoke);
}

TEST_F(ClaimState, ARevocationOfAnEarlierClaimIsIgnored) {
  state_.begin_claim();
  end_claim(claim_outcome::created);
  state_.open();
  state_.installed();
  state_.revoke(6);
  EXPECT_EQ(state_.next(false), action::none);
}

TEST_F(ClaimState, AWillComesBeforeTheConnect) {
  state_.begin_claim();
  end_claim(claim_outcome::will_first);
  EXPECT_FALSE(state_.open());
  release();
  EXPECT_EQ(state_.next(true), action::claim);
}

TEST_F(ClaimState, WhatTheSweepHasClaimedIsNotForTheConnect) {
  state_.begin_claim();
  state_.swept({.claim = 5});
  EXPECT_FALSE(state_.open());
  end_claim(claim_outcome::busy, self);
  EXPECT_EQ(state_.blocked_by(), 0);
  release();
  EXPECT_EQ(state_.next(true), action::claim);
}

TEST_F(ClaimState, ASecondGrantAbortsTheProcess) {
  state_.swept({});
  EXPECT_DEATH(state_.swept({}), "invariant violated");
}

TEST_F(ClaimState, AReleaseIsAwaitedByAConnectHereOrElsewhere) {
  claim_state s;
  grant g;
  g.claim = 7;
  s.swept(g);
  EXPECT_FALSE(s.release_is_awaited(true));
  s.begin_release();
  EXPECT_FALSE(s.release_is_awaited(false));
  EXPECT_TRUE(s.release_is_awaited(true));
  s.revoke(7);
  EXPECT_TRUE(s.release_is_awaited(false));
}

}  // namespace
}  // namespace dunlin::inbox
