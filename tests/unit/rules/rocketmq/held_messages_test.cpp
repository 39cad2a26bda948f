#include "rules/rocketmq/held_messages.hpp"

#include <gtest/gtest.h>

namespace dunlin::rules {
namespace {

struct HeldMessages : testing::Test {
  HeldMessages() {
    receive_request from;
    queue_message m;
    m.receipt = "of no rule";
    held.add(from, m, at(0));
    from.renews = renews;
    m.receipt = "first";
    held.add(from, m, at(0));
  }
  static held_messages::time_point at(int s) {
    return held_messages::time_point(std::chrono::seconds(s));
  }
  static queue_result replaced_by(const char* receipt) {
    queue_result r;
    r.receipt = receipt;
    return r;
  }

  bool runs = true;
  std::shared_ptr<std::function<bool()>> renews =
      std::make_shared<std::function<bool()>>([this] { return runs; });
  held_messages held;
};

TEST_F(HeldMessages, AreRenewedAfterHalfOfTheirTime) {
  for (const int s : {30, 60, 90}) {
    EXPECT_TRUE(held.take_due(at(s - 1)).empty());
    const auto due = held.take_due(at(s));
    ASSERT_EQ(due.size(), 1u);
    EXPECT_TRUE(held.take_due(at(s)).empty());
    held.renewed(due[0], replaced_by("next"), at(s));
  }
}

TEST_F(HeldMessages, ASettlementWaitsForTheNewReceipt) {
  const auto r = held.take_due(at(30)).at(0);
  ASSERT_FALSE(held.stop_renewing("first"));
  std::string used;
  held.after_renewal("first", [&] { used = held.current("first"); });
  held.renewed(r, replaced_by("second"), at(31));
  EXPECT_EQ(used, "second");
  EXPECT_TRUE(held.take_due(at(70)).empty());
}

TEST_F(HeldMessages, AFailedRenewalIsRepeatedUntilTheDeliveryExpires) {
  for (int s = 30; s < 60; s += 5)
    held.renewed(held.take_due(at(s)).at(0), {outcome::retry, 0, "timeout"}, at(s));
  EXPECT_TRUE(held.take_due(at(60)).empty());
}

TEST_F(HeldMessages, OnlyARunningRuleRenews) {
  runs = false;
  EXPECT_TRUE(held.take_due(at(30)).empty());
  runs = true;
  renews.reset();
  EXPECT_TRUE(held.take_due(at(31)).empty());
}

}  // namespace
}  // namespace dunlin::rules
