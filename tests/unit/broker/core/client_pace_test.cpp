#include "broker/core/client_pace.hpp"

#include <gtest/gtest.h>

namespace dunlin::core {
namespace {

class ClientPace : public ::testing::Test {
 protected:
  // For 10 s, the client acknowledges `count` of its `window` after each `interval_ms`.
  void run(uint64_t window, uint64_t count, uint64_t interval_ms, bool reactor_is_busy = false) {
    for (uint64_t passed_ms = 0; passed_ms < 10'000; passed_ms += interval_ms) {
      at_.sent = at_.acked + window;
      pace_.update(at_);
      at_.now_ms += interval_ms;
      at_.acked += count;
      at_.turns += 2;
      if (reactor_is_busy) at_.busy_ns += interval_ms * 1'000'000;
    }
  }
  client_pace pace_;
  client_pace::sample at_{.message_bytes = 100, .waits = true};
};

TEST_F(ClientPace, ASilentClientIsSlowUntilItKeepsUp) {
  run(20, 0, 250);
  EXPECT_TRUE(pace_.is_slow());
  EXPECT_FALSE(pace_.is_changing());
  run(20, 20, 5);
  EXPECT_FALSE(pace_.is_slow());
  EXPECT_NEAR(pace_.ahead(), 1000, 10);
}

TEST_F(ClientPace, ASteadySlowClientIsSlowEvenOnABusyReactor) {
  run(20, 1, 2, true);
  EXPECT_TRUE(pace_.is_slow());
}

TEST_F(ClientPace, AWorkerWithLongJobsGetsNoneInAdvance) {
  run(1, 1, 500);
  EXPECT_TRUE(pace_.is_slow());
  EXPECT_EQ(pace_.ahead(), 0u);
}

TEST_F(ClientPace, TheDelaysOfTheBrokerDoNotCount) {
  run(1, 1, 30, true);
  EXPECT_FALSE(pace_.is_slow());
  at_.waits = false;
  run(1, 1, 500);
  EXPECT_FALSE(pace_.is_slow());
}

class ClientThatPublishes : public ClientPace {
 protected:
  // Each second, the client gets a delayed PUBACK, and has already sent its next message.
  void run_delayed(uint64_t count, uint64_t interval_ms, uint64_t seconds = 5) {
    at_.awaits_own = true;
    at_.stall_ms = 10'000;
    for (const uint64_t end_ms = at_.now_ms + seconds * 1000; at_.now_ms < end_ms;) {
      at_.now_ms += 10;
      if (at_.now_ms % 1000 == 0) {
        pace_.note_response(true);
        ++at_.own_progress;
      }
      if (at_.now_ms % interval_ms == 0) at_.acked += count;
      at_.sent = at_.acked + 100;
      pace_.update(at_);
    }
  }
};

TEST_F(ClientThatPublishes, IsExcusedWhileAnotherQueueDelaysIt) {
  run_delayed(1, 10);
  EXPECT_FALSE(pace_.is_slow());
}

TEST_F(ClientThatPublishes, IsSlowIfItWorksOnWhileItsOwnQueueDelaysIt) {
  at_.feeds_itself = true;
  run_delayed(1, 10, 3);
  EXPECT_TRUE(pace_.is_slow());
}

TEST_F(ClientThatPublishes, IsExcusedIfItWaitsForItsOwnQueue) {
  at_.feeds_itself = true;
  run_delayed(20, 1000, 60);
  EXPECT_FALSE(pace_.is_slow());
}

TEST_F(ClientThatPublishes, IsExcusedUntilItsAdmittedMessagesAreStored) {
  at_.feeds_itself = true;
  at_.stall_ms = 10'000;
  for (int round = 0; round < 100; ++round) {
    at_.sent = at_.acked + 20;
    at_.awaits_own = true;
    for (const bool is_admission : {true, false}) {
      at_.now_ms += 100;
      if (pace_.note_response(is_admission)) pace_.update(at_);
    }
    ++at_.own_progress;
    at_.awaits_own = false;
    at_.acked += 20;
    pace_.update(at_);
  }
  EXPECT_FALSE(pace_.is_slow());
}

TEST_F(ClientThatPublishes, IsSlowIfOnlyItsHeartbeatContinues) {
  at_.feeds_itself = true;
  run_delayed(0, 10, 11);
  EXPECT_TRUE(pace_.is_slow());
}

TEST_F(ClientPace, LargeMessagesCountByTheirSize) {
  at_.message_bytes = 1 << 20;
  run(16, 1, 10);
  EXPECT_FALSE(pace_.is_slow());
  EXPECT_EQ(pace_.ahead(), 4u);
}

}  // namespace
}  // namespace dunlin::core
