#include "broker/peers/shared_bans.hpp"

#include <gtest/gtest.h>

namespace dunlin {
namespace {

constexpr int64_t here_ms = 1'000'000, there_ms = 9'000'000;  // two clocks at the same moment

guard::ban until(int64_t until_ms) {
  guard::ban b;
  b.value = "noisy";
  b.until_ms = until_ms;
  return b;
}

TEST(SharedBans, LastAsLongThereAsHere) {
  const auto all = from_text(to_text({until(here_ms + 5000), until(0)}, here_ms), there_ms);
  ASSERT_EQ(all.size(), 2u);
  EXPECT_EQ(all[0].until_ms, there_ms + 5000);
  EXPECT_EQ(all[1].until_ms, 0) << "for ever";
}

TEST(SharedBans, WhatIsOverHereIsOverThere) {
  const auto all = from_text(to_text({until(here_ms - 1)}, here_ms), there_ms);
  ASSERT_EQ(all.size(), 1u);
  EXPECT_TRUE(all[0].over(there_ms));
}

TEST(SharedBans, TextOfAnotherKindIsNoBan) { EXPECT_TRUE(from_text("lamp\n\xff", 1).empty()); }

}  // namespace
}  // namespace dunlin
