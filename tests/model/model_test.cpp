// Random operations on the broker; the model predicts every delivery. DUNLIN_SEED and MODEL_STEPS
// choose a run.
#include <gtest/gtest.h>

#include "tests/model/driver.hpp"

namespace dunlin::model {
namespace {

size_t steps() {
  const char* given = std::getenv("MODEL_STEPS");
  return given ? std::strtoull(given, nullptr, 10) : 10'000;
}

TEST(Model, MatchesAsTheSpecificationSays) {
  EXPECT_TRUE(matches("sport/tennis/player1/#", "sport/tennis/player1"));
  EXPECT_TRUE(matches("sport/tennis/player1/#", "sport/tennis/player1/score/wimbledon"));
  EXPECT_TRUE(matches("+/+", "/finance"));
  EXPECT_TRUE(matches("/+", "/finance"));
  EXPECT_FALSE(matches("+", "/finance"));
  EXPECT_FALSE(matches("sport/tennis/+", "sport/tennis/player1/ranking"));
  EXPECT_FALSE(matches("sport/+", "sport"));
  EXPECT_TRUE(matches("sport/+", "sport/"));
  EXPECT_FALSE(matches("#", "$SYS/x"));
  EXPECT_FALSE(matches("+/monitor/Clients", "$SYS/monitor/Clients"));
  EXPECT_TRUE(matches("$SYS/#", "$SYS/x"));
}

class ModelRun : public ::testing::TestWithParam<uint64_t> {};

TEST_P(ModelRun, EveryDeliveryIsPredicted) {
  driver d(GetParam());
  const std::string fault = d.run(steps());
  if (!fault.empty()) FAIL() << fault;
  EXPECT_GT(d.copies_compared(), steps() / 2);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ModelRun, ::testing::Values(1, 2, 3, 4, 5, 6));

// Three nodes are one broker.
TEST_P(ModelRun, ClientsOfSeveralNodesSeeNoDifference) {
  driver d(GetParam(), 3);
  const std::string fault = d.run(steps() / 5);
  if (!fault.empty()) FAIL() << fault;
  EXPECT_GT(d.copies_compared(), steps() / 10);
  EXPECT_GT(d.forwarded(), steps() / 10);
}

// Nobody gets what it may not read, and nobody loses what it may.
TEST_P(ModelRun, RightsChangeWhileClientsUseThem) {
  driver d(GetParam());
  d.change_rights_too();
  const std::string fault = d.run(steps());
  if (!fault.empty()) FAIL() << fault;
  EXPECT_GT(d.copies_compared(), steps() / 4);
}

TEST_P(ModelRun, TheNodeCrashesAndStartsAgain) {
  driver d(GetParam());
  d.crash_too();
  const std::string fault = d.run(steps());
  if (!fault.empty()) FAIL() << fault;
  EXPECT_GT(d.copies_compared(), steps() / 4);
  EXPECT_GT(d.restarts(), steps() / 500);
}

// DUNLIN_SEED sets the seed.
TEST(Model, AnotherSeed) {
  fakes::seeded_random random;
  const char* given = std::getenv("DUNLIN_SEED");
  const uint64_t seed = given ? std::strtoull(given, nullptr, 10) : random.below(1'000'000'000);
  driver d(seed);
  const std::string fault = d.run(steps());
  if (!fault.empty()) FAIL() << fault;
}

}  // namespace
}  // namespace dunlin::model
