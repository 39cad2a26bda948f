#include "broker/core/gate_life.hpp"

#include <gtest/gtest.h>

namespace dunlin::core {
namespace {

class GateLifeTest : public testing::Test {
 protected:
  static constexpr uint64_t stall_ms = 10'000;
  static constexpr gate_life::publishers nobody{}, slowed{.wait = true, .are_slowed = true};

  void begin(uint64_t length, gate_life::outlasts rule = gate_life::outlasts::if_it_slows) {
    now_ = {.now_ms = now_.now_ms, .length = {length, 0}, .capacity = {100'000, 1 << 28}};
    life_.emplace(now_, rule);
  }
  void pass(uint64_t ms, uint64_t drained_in_10_ms = 0) {
    for (; ms > 0; ms -= 10) {
      now_.now_ms += 10;
      now_.length.messages -= drained_in_10_ms;
      now_.sent = now_.acknowledged += drained_in_10_ms;
      life_->measure(now_);
    }
  }
  void leave_full() {
    now_.length.messages = 100'000;
    now_.is_away = true;
  }

  gate_life::facts now_;
  std::optional<gate_life> life_;
};

TEST_F(GateLifeTest, ItBeginsWithGrowthAndEndsWhenTheQueueIsShortAndNobodyWaits) {
  begin(5'000'000);
  now_.base = {4'950'000, 0};
  EXPECT_FALSE(gate_life::begins(now_));
  --now_.base.messages;
  EXPECT_TRUE(gate_life::begins(now_));
  pass(10, 1000);
  EXPECT_TRUE(life_->continues(nobody, stall_ms)) << "it is above the low mark";
  pass(40, 1000);
  EXPECT_TRUE(life_->continues(slowed, stall_ms));
  EXPECT_FALSE(life_->continues(nobody, stall_ms));
}

TEST_F(GateLifeTest, WhatHasArrivedDoesNotHideWhatHasDrained) {
  begin(60'000);
  life_->note_arrival({500, 0});
  now_.length.messages += 500;
  pass(10, 20);
  EXPECT_EQ(life_->last_sample().drained.messages, 20u);
  EXPECT_FALSE(life_->last_sample().stands);
  pass(30);
  EXPECT_TRUE(life_->last_sample().stands);
  EXPECT_EQ(life_->stood_ms(), 30u);
}

TEST_F(GateLifeTest, AGateThatSlowsNobodyOutlastsItsReceiverOnlyByRule) {
  for (const auto rule : {gate_life::outlasts::if_it_slows, gate_life::outlasts::always}) {
    begin(90'000, rule);
    pass(1000, 20);
    now_.is_away = true;
    pass(10);
    EXPECT_TRUE(life_->continues(slowed, stall_ms));
    EXPECT_EQ(life_->continues(nobody, stall_ms), rule == gate_life::outlasts::always);
  }
}

TEST_F(GateLifeTest, OnlyTheFirstAbsenceKeepsTheGateOfAFullQueue) {
  begin(90'000);
  pass(1000, 20);
  leave_full();
  pass(9000);
  EXPECT_TRUE(life_->continues(slowed, stall_ms));
  EXPECT_FALSE(life_->continues(slowed, 9000));
  now_.is_away = false;
  pass(10);
  now_.is_away = true;
  pass(10);
  EXPECT_FALSE(life_->continues(slowed, stall_ms));
  EXPECT_FALSE(life_->sets_rate(slowed));
}

TEST_F(GateLifeTest, ADeviceThatLeavesBeforeItIsFoundSlowDoesNotStopItsPublishers) {
  for (const uint64_t per_step : {1, 20}) {
    begin(50'001);
    pass(1000, per_step);
    leave_full();
    pass(10);
    EXPECT_EQ(life_->continues(slowed, stall_ms), per_step == 20);
  }
}

TEST_F(GateLifeTest, ASlowReceiverOfALongQueueKeepsNoGate) {
  begin(90'000);
  pass(1500, 1);
  EXPECT_FALSE(life_->outlasts_receiver(stall_ms));
}

TEST_F(GateLifeTest, AReceiverThatHasReachedTheMinimumRateMayRestartTwice) {
  begin(90'000);
  pass(1000, 12);
  pass(1000);
  EXPECT_TRUE(life_->outlasts_receiver(stall_ms)) << "it has only paused for its shutdown";
  now_.is_away = true;
  pass(1000);
  now_.is_away = false;
  pass(700);
  EXPECT_TRUE(life_->outlasts_receiver(stall_ms)) << "it is only warming up";
}

TEST_F(GateLifeTest, AResumedGateAwaitsItsReceiverAlthoughTheQueueIsShort) {
  begin(10);
  life_->resume();
  now_.is_away = true;
  pass(9990);
  EXPECT_TRUE(life_->continues(nobody, stall_ms));
  pass(10);
  EXPECT_FALSE(life_->continues(nobody, stall_ms));
}

}  // namespace
}  // namespace dunlin::core
