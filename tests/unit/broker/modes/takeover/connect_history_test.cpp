#include "broker/core/connect_history.hpp"

#include <gtest/gtest.h>

namespace dunlin {
namespace {

TEST(ConnectHistory, ACleanStartDiscardsWhatCameBeforeIt) {
  connect_history h;
  h.add(10, /*clean_start=*/true);
  h.answered(/*session_present=*/false);
  EXPECT_TRUE(h.has_discarded(9));
  EXPECT_FALSE(h.has_discarded(10));
  h.add(20, false);
  h.answered(true);
  EXPECT_TRUE(h.has_discarded(9));
  EXPECT_FALSE(h.has_discarded(15)) << "another session, which the client used between the two";
}

// A later CONNECT may overtake it while its connection is on the way to the session's reactor.
TEST(ConnectHistory, AConnectWithoutAnAnswerKeepsItsCleanStartToItself) {
  connect_history h;
  h.add(10, true);
  h.answered(false);
  h.add(20, false);  // has no answer
  EXPECT_FALSE(h.has_discarded(15));
  h.add(30, false);
  h.answered(true);
  EXPECT_FALSE(h.has_discarded(15));
  EXPECT_FALSE(h.has_discarded(25));
}

TEST(ConnectHistory, AClientThatUsedAnotherSessionIsOutOfStep) {
  connect_history h;
  h.add(10, false);
  h.answered(true);
  h.add(30, false);
  h.answered(true);
  EXPECT_FALSE(h.note_other_session(5, true)) << "before it used this one";
  EXPECT_TRUE(h.note_other_session(20, true)) << "between two connections to this one";
  EXPECT_TRUE(h.out_of_step());
  h.add(40, false);
  h.answered(false);
  EXPECT_FALSE(h.out_of_step()) << "the client has heard that it begins anew";
}

TEST(ConnectHistory, AClientMayHoldTheQos2IdentifiersOfAnEarlierSession) {
  connect_history h;
  h.add(10, false);
  h.answered(false);
  EXPECT_FALSE(h.note_other_session(5, true, /*has_qos2_in_flight=*/true));
  h.add(30, false);  // perhaps without having read the first CONNACK
  h.answered(true);
  EXPECT_TRUE(h.note_other_session(5, true, /*has_qos2_in_flight=*/true));
}

}  // namespace
}  // namespace dunlin
