#include "broker/modes/postgresql/inbox/groups/member_holdings.hpp"

#include <gtest/gtest.h>

namespace dunlin::inbox {
namespace {

TEST(MemberHoldings, CountsAMessageOnceFromItsMoveToItsAcknowledgement) {
  member_holdings h;
  h.report(0, 0, 0);
  h.add(8, 8);
  EXPECT_EQ(h.room(10), 2u);
  h.report(5, 8, 5);
  EXPECT_EQ(h.room(10), 2u);
  h.report(8, 8, 3);
  EXPECT_EQ(h.room(10), 7u);
  EXPECT_EQ(h.room(2), 0u);
}

TEST(MemberHoldings, IgnoresTheMessagesOfOtherSubscriptions) {
  member_holdings h;
  h.report(0, 0, 0);
  h.add(4, 104);
  h.report(50, 200, 0);
  EXPECT_EQ(h.room(10), 6u);
}

TEST(MemberHoldings, CountsWhatAFormerConnectionHasLeftUntilItIsRead) {
  member_holdings h;
  h.report(20, 26, 0);
  EXPECT_EQ(h.room(10), 4u);
  h.report(26, 26, 1);
  EXPECT_EQ(h.room(10), 9u);
}

TEST(MemberHoldings, DoesNotAddWhatTheSessionHasReported) {
  member_holdings h;
  h.report(0, 0, 0);
  h.report(3, 5, 3);
  h.add(5, 5);
  EXPECT_EQ(h.room(10), 5u);
}

}  // namespace
}  // namespace dunlin::inbox
