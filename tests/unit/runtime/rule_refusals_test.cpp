#include "runtime/rule_refusals.hpp"

#include <gtest/gtest.h>

namespace dunlin::metrics {
namespace {

refusal_clock::time_point at_second(int s) {
  return refusal_clock::time_point(std::chrono::seconds(s));
}

TEST(RuleRefusals, AreShownForAMinuteAfterTheLastOne) {
  refusal_reporter r("silent");
  r.note("overloaded", at_second(0));
  r.note("spool_full", at_second(30));
  EXPECT_EQ(refusal_cause_of("silent", at_second(89)), "spool_full");
  EXPECT_EQ(refusal_cause_of("silent", at_second(90)), "");
  EXPECT_EQ(refusal_cause_of("another", at_second(30)), "");
}

TEST(RuleRefusals, EndSoonerWhenTheRuleAcceptsMessages) {
  refusal_reporter r("recovers");
  r.note("spool_full", at_second(0));
  r.note("", at_second(1));
  EXPECT_EQ(refusal_cause_of("recovers", at_second(9)), "spool_full");
  EXPECT_EQ(refusal_cause_of("recovers", at_second(10)), "");
}

}  // namespace
}  // namespace dunlin::metrics
