#include "broker/modes/postgresql/inbox/batch_interval.hpp"

#include <gtest/gtest.h>

namespace dunlin::inbox {
namespace {

TEST(BatchInterval, FollowsTheNodesAtAnyDistance) {
  for (const uint64_t call_ms : {1, 6, 40}) {
    batch_interval interval;
    for (int i = 0; i < 1000; ++i) interval.note_call(call_ms + i % 2);
    EXPECT_EQ(interval.ms(1, 20), 2u);
    EXPECT_EQ(interval.ms(3, 20), 6u);
    EXPECT_EQ(interval.ms(30, 20), 20u);
  }
}

TEST(BatchInterval, IsLongestWhileCallsQueue) {
  batch_interval interval;
  for (int i = 0; i < 1000; ++i) interval.note_call(2 + i % 16);
  EXPECT_EQ(interval.ms(3, 20), 20u);
  for (int i = 0; i < 100; ++i) interval.note_call(2);
  EXPECT_EQ(interval.ms(3, 20), 6u);
}

TEST(BatchInterval, OneOutageHardlyCounts) {
  batch_interval interval;
  for (const uint64_t call_ms : {2, 30'000, 2}) interval.note_call(call_ms);
  EXPECT_EQ(interval.ms(3, 20), 6u);
}

}  // namespace
}  // namespace dunlin::inbox
