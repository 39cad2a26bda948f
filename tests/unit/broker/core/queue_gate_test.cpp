#include "broker/core/queue_gate.hpp"

#include <gtest/gtest.h>

#include <map>

namespace dunlin::core {
namespace {

class QueueGateTest : public testing::Test {
 protected:
  void ask(uint64_t source, size_t times, amount cost) {
    while (times-- > 0)
      gate_.ask(source, cost, [=, this](uint64_t messages, bool) {
        admitted_[source] += static_cast<double>(messages);
        now_.length += {messages, messages * cost.bytes / cost.messages};
      });
  }
  void pass(uint64_t ms, amount drained_in_10_ms) {
    for (now_.drained = drained_in_10_ms; ms > 0; ms -= 10) {
      now_.now_ms += 10;
      now_.length = now_.length - now_.drained;
      gate_.update(now_);
    }
  }

  queue_gate::sample now_{.length = {90'000, 0}, .capacity = {100'000, 1 << 28}};
  queue_gate gate_{now_};
  std::map<uint64_t, double> admitted_;
};

TEST_F(QueueGateTest, SourcesShareNineTenthsAndPassOnWhatTheyDoNotUse) {
  ask(1, 100, {100, 0});
  ask(2, 10'000, {1, 0});
  ask(3, 1, {1, 0});
  pass(100, {20, 0});
  EXPECT_EQ(admitted_[3], 1);
  pass(9900, {20, 0});
  EXPECT_NEAR(admitted_[1], 9000, 64);
  EXPECT_NEAR(admitted_[2], 9000, 64);
}

// Served in order of arrival, each source would get its turn just after it has left.
TEST_F(QueueGateTest, SourcesThatGiveUpAndReturnAreServedEarlyAndLate) {
  constexpr uint64_t sources = 3000;
  for (uint64_t s = 0; s < sources; ++s) ask(s, 1, {20, 0});
  pass(5000, {2, 0});
  EXPECT_NEAR(static_cast<double>(admitted_.size()), 900, 2);
  EXPECT_GT(admitted_.rbegin()->first, sources - 10);
  for (uint64_t s = 0; s < sources; ++s) gate_.withdraw(s, {});
  EXPECT_EQ(gate_.waiting(), 0u);
}

TEST_F(QueueGateTest, TheDebtOfSourcesThatHaveLeftIsBoundedAndStarvesNobody) {
  ask(1, 1, {1'000'000, 0});
  for (uint64_t s = 2; s < 1000; ++s) gate_.withdraw(s, {.unpaid = {1000, 0}, .owes = true});
  pass(1000, {20, 0});
  EXPECT_NEAR(admitted_[1], 450, 64);
  pass(19'000, {20, 0});
  EXPECT_NEAR(admitted_[1], 36'000 - 25'000, 64);
}

TEST_F(QueueGateTest, AMessageLargerThanAnyCreditPassesAndDelaysNobody) {
  now_.length = {10'000, 200 << 20};
  ask(1, 1, {1, 50 << 20});
  pass(1000, {20, 100'000});
  ask(2, 1, {1, 100});
  pass(100, {20, 100'000});
  EXPECT_EQ(admitted_[2], 1);
  EXPECT_EQ(admitted_[1], 0);
  pass(5000, {20, 100'000});
  EXPECT_EQ(admitted_[1], 1);
}

TEST_F(QueueGateTest, AShortQueueIsFilledToItsLowMarkAndNoFurther) {
  now_.length.messages = 10'000;
  ask(1, 1, {1'000'000, 0});
  pass(5000, {20, 0});
  EXPECT_NEAR(static_cast<double>(now_.length.messages), 45'904, 200);
}

TEST_F(QueueGateTest, AFullQueueAdmitsNothingWhileItsReceiverIsAway) {
  pass(1000, {20, 0});
  now_.length.messages = 99'000;
  now_.is_away = true;
  ask(1, 1, {1'000'000, 0});
  pass(1000, {});
  const double admitted = admitted_[1];
  EXPECT_GE(admitted, 1000);
  pass(5000, {});
  EXPECT_EQ(admitted_[1], admitted);
}

TEST_F(QueueGateTest, BytesSetTheRateOfAQueueThatIsLongInBytes) {
  now_.length = {10'000, 200 << 20};
  ask(1, 1000, {1, 100'000});
  pass(1000, {20, 50'000});
  EXPECT_NEAR(admitted_[1], 45, 1);
}

TEST_F(QueueGateTest, AReceiverThatAcknowledgesInBurstsStillCatchesUp) {
  ask(1, 100'000, {1, 0});
  pass(2010, {});
  EXPECT_NEAR(admitted_[1], 2000, 250) << "the minimum rate";
  for (int burst = 0; burst < 20; ++burst) {
    pass(10, {3000, 0});
    pass(1990, {});
  }
  EXPECT_LT(now_.length.messages, 87'000u);
}

TEST_F(QueueGateTest, ARuleAlsoWaitsForRoom) {
  now_.length.messages = 100'000;
  const auto rule = std::make_shared<held_rule>(completion_guard([] {}), amount{32, 0});
  gate_.hold(rule);
  pass(200, {20, 0});
  EXPECT_FALSE(rule->is_released());
  pass(100, {20, 0});
  EXPECT_TRUE(rule->is_released());
}

}  // namespace
}  // namespace dunlin::core
