#include <gtest/gtest.h>

#include <vector>

#include "runtime/concurrency_limit.hpp"
#include "runtime/connect_queue.hpp"

namespace dunlin::net {
namespace {

// Negative entries have left.
std::vector<int> pop_some(connect_queue<int>& q, uint64_t now_ms, size_t count) {
  std::vector<int> all;
  while (all.size() < count) all.push_back(q.pop(now_ms, [](int i) { return i < 0; }).value_or(0));
  return all;
}

TEST(connect_queue, serves_the_newest_and_the_oldest_live_client_while_it_stands) {
  connect_queue<int> q;
  for (int i = 1; i <= 20; ++i) q.push(i == 3 || i == 19 ? -i : i, 0);
  EXPECT_EQ(pop_some(q, 999, 2), (std::vector{1, 2}));
  EXPECT_EQ(pop_some(q, 1000, 13),
            (std::vector{-3, 20, -19, 18, 17, 16, 15, 14, 13, 12, 11, 4, 10}));
}

TEST(connect_queue, keeps_the_order_of_one_client) {
  connect_queue<int> q;
  for (int i = 1; i <= 4; ++i) q.push(i, 0, i % 2 == 0 ? 7 : 0);
  EXPECT_EQ(pop_some(q, 1000, 4), (std::vector{2, 4, 3, 1}));
}

// Returns the average size of the batches of a backend that always has work.
double run_batches(concurrency_limit& limit, int count, double constant_ms, double row_ms) {
  double rows = 0;
  for (int i = 0; i < count; ++i) {
    const auto size = static_cast<double>(limit.value());
    limit.record(size, (constant_ms + row_ms * size) * (1 + 0.03 * (i % 3)));
    rows += size;
  }
  return rows / count;
}

constexpr concurrency_limit::bounds batch_bounds{.least = 8, .most = 1000, .added_ms = 400};

TEST(concurrency_limit, stays_high_with_a_constant_delay) {
  for (const double delay_ms : {600, 3000}) {
    concurrency_limit limit(batch_bounds);
    limit.record(1, 2);
    EXPECT_GT(run_batches(limit, 100, delay_ms, 0.2), 950);
  }
}

TEST(concurrency_limit, follows_a_delay_for_each_row_and_recovers_at_once) {
  for (const double row_ms : {5, 20, 100}) {
    concurrency_limit limit(batch_bounds);
    run_batches(limit, 3, 5, row_ms);
    EXPECT_NEAR(run_batches(limit, 100, 5, row_ms) * row_ms, 600, 300);
    run_batches(limit, 2, 5, 0.1);
    EXPECT_EQ(limit.value(), 1000u);
  }
}

TEST(concurrency_limit, does_not_take_an_outage_for_a_constant_delay) {
  concurrency_limit limit(batch_bounds);
  limit.record(1, 30'000);
  run_batches(limit, 3, 5, 5);
  EXPECT_LT(limit.value(), 150u);
}

}  // namespace
}  // namespace dunlin::net
