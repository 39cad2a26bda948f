#include "broker/modes/takeover/recent_connects.hpp"

#include <gtest/gtest.h>

namespace dunlin {
namespace {

constexpr uint64_t begin_ms = 1'000'000, lamp = 7;

TEST(RecentConnects, AClientIsAtTheNodeThatItCameToLast) {
  recent_connects r;
  EXPECT_FALSE(r.find(lamp));
  r.add(lamp, 1, begin_ms);
  r.add(lamp, 2, begin_ms);
  EXPECT_EQ(r.find(lamp), 2u);
}

TEST(RecentConnects, AClientOfANodeThatHasLeftHasNotComeBack) {
  recent_connects r;
  r.add(lamp, 1, begin_ms);
  r.add(lamp, 2, begin_ms + recent_connects::kept_ms);  // the first one is among the old ones
  r.node_left(2);
  EXPECT_FALSE(r.find(lamp));
}

TEST(RecentConnects, OldOnesAreForgotten) {
  recent_connects r;
  r.add(lamp, 1, begin_ms);
  r.add(1, 1, begin_ms + recent_connects::kept_ms);
  EXPECT_TRUE(r.find(lamp));
  r.add(2, 1, begin_ms + 2 * recent_connects::kept_ms);
  EXPECT_FALSE(r.find(lamp));
}

}  // namespace
}  // namespace dunlin
