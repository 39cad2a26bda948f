#include "broker/product/amqp/return_counts.hpp"

#include <gtest/gtest.h>

#include <string>

namespace dunlin::amqp {
namespace {

rules::queue_message numbered(size_t n, int64_t born_ms = 1) {
  rules::queue_message m;
  m.message_id = std::to_string(n);
  m.born_ms = born_ms;
  return m;
}

TEST(ReturnCounts, CountsEachMessageOfEachQueue) {
  return_counts counts;
  EXPECT_EQ(counts.add("a", numbered(1), 0), 1u);
  EXPECT_EQ(counts.add("b", numbered(1), 0), 1u);
  EXPECT_EQ(counts.add("a", numbered(2), 0), 1u);
  EXPECT_EQ(counts.add("a", numbered(1, 2), 0), 1u);
  EXPECT_EQ(counts.add("a", numbered(1), 100 * return_counts::stale_ms), 2u);
}

TEST(ReturnCounts, AFullTableKeepsCountingAndForgetsOnlyStaleMessages) {
  constexpr size_t full = return_counts::messages_max;
  return_counts counts;
  for (uint32_t round = 1; round <= 2; ++round)
    for (size_t n = 0; n < full + 10; ++n)
      ASSERT_EQ(counts.add("a", numbered(n), 0), n < full ? round : 0);

  EXPECT_EQ(counts.add("a", numbered(0), return_counts::stale_ms - 1), 3u);
  EXPECT_EQ(counts.add("a", numbered(full), return_counts::stale_ms), 1u);
  EXPECT_EQ(counts.add("a", numbered(0), return_counts::stale_ms), 4u);
  EXPECT_EQ(counts.add("a", numbered(1), return_counts::stale_ms), 1u);
}

}  // namespace
}  // namespace dunlin::amqp
