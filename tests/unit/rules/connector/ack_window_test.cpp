#include "rules/connector/ack_window.hpp"

#include <gtest/gtest.h>

namespace dunlin::rules {
namespace {

using namespace std::chrono_literals;
using places = std::vector<ack_window::place>;
constexpr ack_window::time_point start{};

TEST(AckWindow, ConfirmsOnlyTheAcknowledgedPrefixOfEachStream) {
  ack_window w;
  const auto first = w.add(0, 10, {}), other = w.add(1, 5, {}), second = w.add(0, 11, {});
  w.skip(0, 12);
  ASSERT_EQ(w.take(9, start).size(), 3u);
  w.ack(second);
  w.ack(other);
  EXPECT_EQ(w.take_confirmed(), (places{{1, 5}}));
  w.ack(first);
  EXPECT_EQ(w.take_confirmed(), (places{{0, 10}, {0, 11}, {0, 12}}));
  EXPECT_EQ(w.taken(), 0u);
}

TEST(AckWindow, DeliversAMessageAgainAfterItsDelayAndBeforeNewerOnes) {
  ack_window w;
  const auto first = w.add(0, 1, {});
  w.take(1, start);
  w.nack(first, start + 1s);
  EXPECT_TRUE(w.take(9, start).empty());
  w.add(0, 2, {});
  const auto again = w.take(9, start + 1s);
  ASSERT_EQ(again.size(), 2u);
  EXPECT_EQ(again[0].receipt, first);
  EXPECT_EQ(again[0].attempt, 2u);
}

TEST(AckWindow, IgnoresTheReceiptsOfAForgottenStream) {
  ack_window w;
  const auto old = w.add(0, 1, {});
  w.take(1, start);
  w.forget(0);
  w.add(0, 1, {});
  w.take(1, start);
  w.ack(old);
  EXPECT_TRUE(w.take_confirmed().empty());
  EXPECT_EQ(w.taken(), 1u);
}

TEST(AckWindow, StaysFullBehindOneOpenMessage) {
  ack_window w;
  const auto first = w.add(0, 0, {});
  for (int64_t n = 1; !w.full(); ++n) w.add(0, n, {});
  for (const auto& m : w.take(SIZE_MAX, start))
    if (m.receipt != first) w.ack(m.receipt);
  EXPECT_TRUE(w.full());
  w.ack(first);
  EXPECT_FALSE(w.full());
  EXPECT_EQ(w.take_confirmed().size(), ack_window::messages_max);
}

}  // namespace
}  // namespace dunlin::rules
