#include "broker/modes/postgresql/client/lease.hpp"

#include <gtest/gtest.h>

#include <vector>

#include "tests/fakes/random.hpp"

namespace dunlin::postgresql {
namespace {

// Node 1 watches node 2.
class Lease : public ::testing::Test {
 protected:
  // Beats every 500 ms.
  void watch(uint64_t ms) {
    for (const uint64_t end_ms = now_ms_ + ms; now_ms_ < end_ms;) beat_after(500);
  }
  void beat_after(uint64_t ms) {
    now_ms_ += ms;
    lease_.confirmed(1, now_ms_, now_ms_, {{.id = 1}, other_});
  }
  bool would_expel(const std::set<int32_t>& reachable = {}) const {
    return !lease_.to_expel(reachable).empty();
  }
  void SetUp() override { beat_after(100'000); }

  lease lease_;
  node_row other_{.id = 2, .beat = 7};
  uint64_t now_ms_ = 0;
};

TEST_F(Lease, RunsFromWhenTheBeatWasSentNotFromItsConfirmation) {
  lease l;
  EXPECT_EQ(l.deadline_ms(), 0u);
  l.confirmed(1, 1000, 4500, {});
  EXPECT_EQ(l.deadline_ms(), 5000u);
  l.failed();
  EXPECT_EQ(l.deadline_ms(), 5000u);
}

TEST_F(Lease, ASilentNodeIsExpelledAfterFiveSecondsWithTheBeatThatWasSeen) {
  watch(4500);
  EXPECT_FALSE(would_expel());
  watch(500);
  EXPECT_EQ(lease_.to_expel({}), (std::vector<lease::silent_node>{{2, 7}}));
}

TEST_F(Lease, TheWaitFollowsTheLeaseOfTheSilentNode) {
  other_.times.lease_ms = 1800;
  watch(2000);
  EXPECT_FALSE(would_expel());
  EXPECT_EQ(lease_.next_expulsion_ms(), now_ms_ + 250);
  beat_after(250);
  EXPECT_TRUE(would_expel());
  EXPECT_FALSE(would_expel({2}));
  EXPECT_EQ(lease_.next_expulsion_ms(), UINT64_MAX);
}

TEST_F(Lease, ALongOneAlsoProtectsANodeThatGossipReaches) {
  other_.times.lease_ms = 20'000;
  watch(24'500);
  EXPECT_FALSE(would_expel({2}));
  watch(500);
  EXPECT_TRUE(would_expel({2}));
}

TEST_F(Lease, OneThatGossipReachesGetsFifteenSeconds) {
  watch(14'500);
  EXPECT_FALSE(would_expel({2}));
  EXPECT_TRUE(would_expel({3}));
  watch(500);
  EXPECT_TRUE(would_expel({2}));
}

TEST_F(Lease, ANewBeatOrAFailureOfTheObserverRestartsTheCount) {
  watch(4500);
  ++other_.beat;
  watch(5000);
  EXPECT_FALSE(would_expel());
  lease_.failed();
  watch(5000);
  EXPECT_FALSE(would_expel());
  watch(500);
  EXPECT_TRUE(would_expel());
}

TEST_F(Lease, AStalledDatabaseIsNotTheSilenceOfOthers) {
  beat_after(60'000);
  EXPECT_FALSE(would_expel());
}

TEST_F(Lease, AnExpelledNodeIsNotExpelledAgain) {
  watch(5000);
  other_.expelled = true;
  watch(20'000);
  EXPECT_FALSE(would_expel());
}

TEST_F(Lease, AnEndedNodeIsFencedUntilItBeatsAgain) {
  ++other_.beat;
  watch(1000);
  EXPECT_TRUE(lease_.to_fence().empty());
  lease_.note_ended(2);
  watch(1000);
  EXPECT_EQ(lease_.to_fence(), std::vector{2});
  ++other_.beat;
  watch(500);
  EXPECT_TRUE(lease_.to_fence().empty());
}

TEST_F(Lease, AfterAFailureOfTheObserverANodeIsNotFencedBeforeItHasBeaten) {
  ++other_.beat;
  watch(500);
  lease_.note_ended(2);
  lease_.failed();
  ++other_.beat;  // perhaps before the failure
  watch(1000);
  lease_.note_ended(2);
  EXPECT_TRUE(lease_.to_fence().empty());
}

TEST_F(Lease, AFencedNodeIsExpelledNoSoonerThanAnother) {
  ++other_.beat;
  watch(500);
  lease_.note_ended(2);
  other_.fenced = true;
  watch(4500);
  EXPECT_TRUE(lease_.to_fence().empty());
  EXPECT_FALSE(would_expel());
  watch(500);
  EXPECT_TRUE(would_expel());
}

// The other node sent its last beat just before the observer first read it, and its clock is slow.
TEST_F(Lease, HasEndedBeforeAnybodyMayExpelItsNode) {
  fakes::seeded_random random;
  for (int round = 0; round < 1000; ++round) {
    ++other_.beat;
    other_.times.lease_ms = 1000 + random.below(20'000);
    beat_after(random.below(3000));
    const uint64_t ends_ms = now_ms_ + other_.times.lease_ms * 5 / 4;
    while (!would_expel()) beat_after(random.below(random.one_in(4) ? 10'000 : 600));
    ASSERT_GE(now_ms_, ends_ms) << random.name();
  }
}

}  // namespace
}  // namespace dunlin::postgresql
