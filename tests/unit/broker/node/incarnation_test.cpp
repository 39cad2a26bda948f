#include "broker/node/process/incarnation.hpp"

#include <gtest/gtest.h>

#include <fstream>

#include "base/wall_clock.hpp"
#include "tests/unit/rules/temp_dir.hpp"

namespace dunlin {
namespace {

TEST(Incarnation, IsLaterThanTheOneBeforeAlsoWhenTheClockHasBeenSetBack) {
  const rules::temp_dir folder;
  const auto now = static_cast<uint64_t>(wall_clock_ms());
  const uint64_t first = later_incarnation(folder.path());
  EXPECT_GE(first, now);
  EXPECT_GT(later_incarnation(folder.path()), first);
  const uint64_t ahead = now + 3'600'000;
  std::ofstream(folder.path() + "/incarnation") << ahead;
  EXPECT_EQ(later_incarnation(folder.path()), ahead + 1);
  EXPECT_EQ(later_incarnation(folder.path()), ahead + 2);
  for (const char* damaged :
       {"damaged", "-5", "18446744073709551615", "32503680000000", "99999999999999999999"}) {
    std::ofstream(folder.path() + "/incarnation") << damaged;
    EXPECT_GE(later_incarnation(folder.path()), now) << damaged;
    EXPECT_LT(later_incarnation(folder.path()), ahead) << damaged;
  }
}

}  // namespace
}  // namespace dunlin
