#include "rules/rocketmq/broker_outages.hpp"

#include <gtest/gtest.h>

#include <array>
#include <vector>

namespace dunlin::rules {
namespace {

using namespace std::chrono_literals;

class BrokerOutages : public testing::Test {
 protected:
  broker_outages::choice choose(size_t first = 0) { return outages_.choose(queues, first, now_); }

  static constexpr std::array<std::string_view, 4> queues{"a", "a", "b", "b"};
  const queue_result down_{outcome::retry, 0, "down"};
  const queue_result unreplicated_{.what = outcome::retry, .error = {}, .unreplicated = true};
  broker_outages outages_;
  broker_outages::time_point now_ = broker_outages::time_point{} + 1h;
};

TEST_F(BrokerOutages, AFailedBrokerIsAvoidedForTenSeconds) {
  outages_.note("a", down_, now_);
  outages_.note("b", {outcome::refused, 13, "too large"}, now_);
  EXPECT_EQ(choose().target, 2u);
  EXPECT_EQ(choose(3).target, 3u);
  now_ += 11s;
  const auto [target, probe] = choose();
  EXPECT_EQ(target, 0u);
  EXPECT_FALSE(probe);
  EXPECT_TRUE(outages_.empty());
}

TEST_F(BrokerOutages, AnUnreplicatedBrokerGetsOnlyProbesUntilItConfirmsOne) {
  outages_.note("a", unreplicated_, now_);
  std::vector<int> probed_at;
  for (int s = 0; s < 200; ++s, now_ += 1s) {
    const auto [target, probe] = choose();
    EXPECT_EQ(target, 2u);
    if (!probe) continue;
    EXPECT_EQ(probe, 0u);
    EXPECT_FALSE(choose().probe) << "while the first has no response";
    probed_at.push_back(s);
    outages_.note("a", s < 50 ? unreplicated_ : down_, now_);
  }
  EXPECT_EQ(probed_at, (std::vector{11, 32, 73, 134, 195}));
  outages_.note("a", {}, now_);
  EXPECT_EQ(choose().target, 0u);
}

TEST_F(BrokerOutages, BrokersTakeTurnsWhileAllFail) {
  outages_.note("a", unreplicated_, now_);
  outages_.note("b", unreplicated_, now_ + 1s);
  for (const size_t expected : {0u, 2u, 0u, 2u}) {
    now_ += 1min;
    const auto [target, probe] = choose();
    EXPECT_EQ(target, expected);
    EXPECT_FALSE(probe);
    outages_.note(std::string(queues.at(target)), unreplicated_, now_);
  }
}

TEST_F(BrokerOutages, ABrokerThatHasLeftIsForgotten) {
  outages_.note("gone", unreplicated_, now_);
  now_ += 1h;
  EXPECT_EQ(choose().target, 0u);
  EXPECT_TRUE(outages_.empty());
}

}  // namespace
}  // namespace dunlin::rules
