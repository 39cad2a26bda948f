#include "broker/modes/postgresql/inbox/session/session_phase.hpp"

#include <gtest/gtest.h>

namespace dunlin::inbox {
namespace {

session_phase flushed_phase() {
  session_phase p;
  p.connect();
  p.disconnect();
  EXPECT_TRUE(p.end_reading());
  p.end_flush();
  return p;
}

TEST(SessionPhase, IsReleasedOnceAndOnlyAfterItsRegistration) {
  session_phase p = flushed_phase();
  EXPECT_FALSE(p.release(false));
  p.note_registered();
  EXPECT_TRUE(p.release(true));
  EXPECT_FALSE(p.release(false));
}

TEST(SessionPhase, WaitsForTheReceiversOfItsWillUnlessTheClientIsBack) {
  session_phase p = flushed_phase();
  p.note_registered();
  p.note_will_published();
  EXPECT_FALSE(p.release(true));
  session_phase answered = p;
  EXPECT_TRUE(answered.release(false));
  p.note_revoked();
  EXPECT_TRUE(p.release(true));
}

TEST(SessionPhase, ADeferredWillComesOnceAndBeforeTheFlush) {
  session_phase p;
  p.note_registered();
  p.connect();
  p.defer_will();
  EXPECT_FALSE(p.end_will_wait());
  p.disconnect();
  EXPECT_FALSE(p.end_reading());
  EXPECT_FALSE(p.release(false));
  EXPECT_TRUE(p.end_will_wait());
  EXPECT_FALSE(p.end_will_wait());
  p.end_flush();
  EXPECT_TRUE(p.release(false));
}

TEST(SessionPhase, ASecondConnectionAbortsTheProcess) {
  EXPECT_DEATH(flushed_phase().connect(), "invariant violated");
}

}  // namespace
}  // namespace dunlin::inbox
