#include "base/completion_guard.hpp"

#include <gtest/gtest.h>

#include <string>

namespace dunlin {
namespace {

TEST(CompletionGuard, EndsOnceWithItsLastCopy) {
  int calls = 0;
  completion_guard first([&] { ++calls; });
  completion_guard second = first;
  first.reset();
  EXPECT_EQ(calls, 0);
  second.reset();
  EXPECT_EQ(calls, 1);
}

TEST(CompletionGuard, ASequenceWaitsForEarlierWorkOnly) {
  std::string order;
  completion_sequence all;
  all.when_done([&] { order += 'a'; });
  completion_guard slow = all.next();
  all.when_done([&] { order += 'b'; });
  all.next().reset();
  all.when_done([&] { order += 'c'; });
  const completion_guard later = all.next();
  EXPECT_EQ(order, "a");
  slow.reset();
  EXPECT_EQ(order, "abc");
}

}  // namespace
}  // namespace dunlin
