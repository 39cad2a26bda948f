#include "base/batch_pacer.hpp"

#include <gtest/gtest.h>

#include <string>

namespace dunlin {
namespace {

constexpr batch_pacer::batch several{.requests = 2}, urgent{.requests = 2, .is_urgent = true};

batch_pacer without_tokens(uint64_t now_ms) {
  batch_pacer p;
  for (int i = 0; i < batch_pacer::tokens_max; ++i) EXPECT_EQ(p.try_start(several, now_ms, 20), 0u);
  return p;
}

TEST(BatchPacer, AfterABurstBatchesStartAtMultiplesOfTheInterval) {
  batch_pacer p = without_tokens(1003);
  for (uint64_t now_ms = 1004; now_ms < 2000; ++now_ms)
    EXPECT_EQ(p.try_start(several, now_ms, 20), (20 - now_ms % 20) % 20) << now_ms;
}

TEST(BatchPacer, AChangeOfTheIntervalGivesNoTokens) {
  batch_pacer p = without_tokens(1'000'000);
  int started = 0;
  for (uint64_t now_ms = 1'000'001; now_ms <= 1'001'000; ++now_ms)
    started += p.try_start(several, now_ms, 10 + now_ms / 50 % 2) == 0;
  EXPECT_NEAR(started, 95, 10);
}

TEST(BatchPacer, QuietUrgentAndUnpacedBatchesNeverWait) {
  batch_pacer p = without_tokens(1000);
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(p.try_start({.requests = 2, .is_quiet = true}, 1000, 20), 0u);
    EXPECT_EQ(p.try_start(urgent, 1000, 20), 0u);
    EXPECT_EQ(p.try_start(several, 1000, 0), 0u);
  }
  EXPECT_EQ(p.try_start(several, 1000, 20), 20u);
  EXPECT_EQ(p.try_start(several, 1020, 20), 0u);
}

TEST(BatchPacer, NoSmallBatchStartsBetweenFullOnes) {
  batch_pacer p = without_tokens(1000);
  for (uint64_t now_ms = 1005; now_ms < 2000; ++now_ms) {
    const bool is_full = now_ms % 15 == 0;
    EXPECT_EQ(p.try_start(is_full ? urgent : several, now_ms, 20) == 0, is_full) << now_ms;
  }
}

TEST(BatchPacer, RequestsThatAwaitEachOtherSeldomWait) {
  batch_pacer p;
  uint64_t now_ms = 1000, waits = 0;
  for (int started = 0; started < 900; ++started)
    while (const uint64_t wait_ms = p.try_start({.requests = 1}, now_ms, 20)) {
      now_ms += wait_ms;
      ++waits;
    }
  EXPECT_EQ(waits, 3u);
  for (int i = 0; i < batch_pacer::tokens_max; ++i) p.try_start(several, now_ms, 20);
  EXPECT_GT(p.try_start(several, now_ms, 20), 0u);
}

TEST(BatchPacer, AClockThatIsSetBackStallsNothing) {
  for (uint64_t back_ms = 0; back_ms < 1000; ++back_ms)
    EXPECT_LE(without_tokens(5000).wait_ms(several, 5000 - back_ms, 20), 40u);
}

TEST(RecentClients, EightAreFewAndManyAreForgottenAfterASecond) {
  recent_clients c;
  for (int i = 0; i < 100; ++i) c.add(std::to_string(i % 8), 1000);
  EXPECT_TRUE(c.are_few(1000));
  for (int i = 0; i < 20; ++i) c.add(std::to_string(i), 1000);
  EXPECT_FALSE(c.are_few(1999));
  EXPECT_TRUE(c.are_few(2000));
}

}  // namespace
}  // namespace dunlin
