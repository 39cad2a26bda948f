#include "broker/modes/disk/store/arrival_times.hpp"

#include <gtest/gtest.h>

namespace dunlin::store {
namespace {

TEST(ArrivalTimes, AWeekOfMessagesTakesLittleSpaceAndKeepsItsAges) {
  constexpr int64_t week_s = int64_t{7} * 86'400, step_s = 30;
  arrival_times times;
  for (int64_t s = 0; s <= week_s; s += step_s) times.note(s + 1, s * 1000);
  std::string stored;
  times.write(stored);
  EXPECT_LT(stored.size(), 8000u);

  arrival_times loaded;
  loaded.read(byte_reader{stored});
  for (int64_t age_s = step_s; age_s < week_s; age_s *= 2) {
    const int64_t found_s = week_s - loaded.of(week_s - age_s + 1) / 1000;
    EXPECT_GE(found_s, age_s);
    EXPECT_LE(found_s, age_s + age_s / 16);
  }
}

TEST(ArrivalTimes, AnIdleTimeAgesOnlyTheMessagesBeforeIt) {
  arrival_times times;
  times.note(100, 5000);
  times.note(100, 60'000);
  times.note(100, 120'000);
  EXPECT_EQ(times.of(99), 5000);
  EXPECT_EQ(times.of(100), 120'000);
}

}  // namespace
}  // namespace dunlin::store
