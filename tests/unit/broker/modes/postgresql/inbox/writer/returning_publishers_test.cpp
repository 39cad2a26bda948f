#include "broker/modes/postgresql/inbox/writer/returning_publishers.hpp"

#include <gtest/gtest.h>

#include <cstdint>
#include <random>
#include <vector>

namespace dunlin::inbox {
namespace {

source_key source_number(uint32_t n) { return {nullptr, n}; }

TEST(ReturningPublishers, AreBackWhenEachHasSentAsMuchAgainAfterItsResponse) {
  returning_publishers r;
  const source_key one = source_number(1), three = source_number(3);
  r.add(one, 1);
  r.add(three, 3);
  EXPECT_FALSE(r.are_back());
  r.start_batch();
  r.add(one, 1);  // it does not await its response
  r.respond(one);
  r.respond(three);
  r.add(three, 3);
  r.add(source_number(9), 5);
  EXPECT_FALSE(r.are_back());
  r.add(one, 1);
  EXPECT_TRUE(r.are_back());

  r.start_batch();
  for (const uint32_t n : {1u, 3u, 9u}) r.respond(source_number(n));
  r.add(one, 2);
  r.add(three, 3);
  r.add(source_number(9), 4);
  EXPECT_FALSE(r.are_back());
  r.add(source_number(9), 1);
  EXPECT_TRUE(r.are_back());
}

// Publishers send at random times for a minute. A batch takes 3 ms, and the interval is 20 ms.
int count_batches(uint32_t publishers, uint32_t per_s, bool starts_early) {
  constexpr uint32_t steps_per_ms = 10;
  std::mt19937 random(publishers + per_s);
  returning_publishers r;
  std::vector<source_key> waiting, written;
  int batches = 0;
  for (uint32_t now = 0, started = 0; now < 60'000 * steps_per_ms; ++now) {
    if (now == started + 3 * steps_per_ms)
      for (const source_key& to : written) r.respond(to);
    if (random() % (uint64_t{1000} * steps_per_ms) < per_s)
      r.add(waiting.emplace_back(source_number(random() % publishers)), 1);
    const bool is_due = now >= started + 20 * steps_per_ms || (starts_early && r.are_back());
    if (waiting.empty() || !is_due) continue;
    r.start_batch();
    written = std::exchange(waiting, {});
    started = now;
    ++batches;
  }
  return batches;
}

TEST(ReturningPublishers, PublishersWithRatesOfTheirOwnHardlyGetMoreBatches) {
  for (const uint32_t publishers : {9u, 50u, 1000u})
    for (const uint32_t per_s : {20u, 100u, 400u, 5000u})
      EXPECT_LE(count_batches(publishers, per_s, true),
                1.05 * count_batches(publishers, per_s, false))
          << publishers << " publishers, " << per_s << "/s";
}

}  // namespace
}  // namespace dunlin::inbox
