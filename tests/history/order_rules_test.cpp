// Each rule for unsettled histories on a small written history, beside the nearest correct one.
#include "tests/history/order_rules.hpp"

#include <absl/strings/str_replace.h>
#include <gtest/gtest.h>

#include <string>

namespace dunlin::history::unsettled {
namespace {

// The names of the violations. Events are separated by "; ", and have no time.
std::string violations(const std::string& text, const std::string& subscriber = "") {
  const std::string all =
      "connect p#1; connack p#1; connect s#1 expiry=60 " + subscriber + "; connack s#1; " + text;
  const auto parsed = parse("1 " + absl::StrReplaceAll(all, {{"; ", "\n1 "}}) + "end");
  if (!parsed.ok()) return std::string(parsed.status().message());
  std::string names;
  for (const finding& f : check_order(*parsed).findings)
    names += (names.empty() ? "" : " ") + std::string(name_of(f.what));
  return names;
}

std::string subscribed(int qos, const std::string& filter = "t", const std::string& on = "s#1") {
  const std::string fields = on + " topic=" + filter + " qos=" + std::to_string(qos) + "; ";
  return "subscribe " + fields + "suback " + fields;
}
std::string published(const std::string& fields, const std::string& on = "p#1") {
  return "publish " + on + " topic=t message=" + fields + "; ";
}
std::string arrived(const std::string& fields, const std::string& on = "s#1") {
  return "deliver " + on + " topic=t message=" + fields + "; ";
}
const std::string resumed = "connect s#2 expiry=60; connack s#2 present; ";

TEST(OrderRules, ASubscribeAppliesToLaterPublishesOfItsConnectionOnly) {
  const std::string subscribe = "subscribe s#1 topic=t qos=1; ", suback = "suback s#1 topic=t; ";
  const std::string own = published("a qos=1", "s#1"), got = arrived("a qos=1 id=1");
  EXPECT_EQ(violations(subscribe + own + suback + got), "");
  EXPECT_EQ(violations(subscribe + own + suback), "lost_message");
  EXPECT_EQ(violations(subscribe + published("a qos=1") + suback), "");
  EXPECT_EQ(violations(own + subscribe + suback), "");
  EXPECT_EQ(violations(own + subscribe + suback + got), "unexpected_message");
  EXPECT_EQ(violations(subscribe), "unanswered");
}

TEST(OrderRules, AnUnsubscribeAppliesToLaterPublishesOfItsConnectionOnly) {
  const std::string own = published("a qos=1", "s#1"), got = arrived("a qos=1 id=1");
  const std::string leave = "unsubscribe s#1 topic=t; ", left = "unsuback s#1 topic=t; ";
  EXPECT_EQ(violations(subscribed(1) + own + leave + left + got), "");
  EXPECT_EQ(violations(subscribed(1) + own + leave + left), "lost_message");
  EXPECT_EQ(violations(subscribed(1) + leave + own + left + got), "unexpected_message");
}

TEST(OrderRules, AChangeLosesAndRepeatsNothing) {
  const std::string m = published("a qos=1"), got = arrived("a qos=1 id=1");
  EXPECT_EQ(violations(subscribed(0) + m + subscribed(1)), "lost_message");
  EXPECT_EQ(violations(subscribed(0) + m + subscribed(1) + arrived("a") + got), "");
  EXPECT_EQ(violations(subscribed(1) + m + subscribed(2)), "lost_message");
  EXPECT_EQ(violations(subscribed(1) + m + subscribed(0)), "");
  EXPECT_EQ(violations(subscribed(1) + m + subscribed(2) + got + arrived("a qos=1 id=2")),
            "duplicate");
}

TEST(OrderRules, QoS0PassesOnlyAFullWindow) {
  const std::string sent = subscribed(1) + published("a qos=1") + published("b");
  const std::string a = arrived("a qos=1 id=1"), b = arrived("b");
  EXPECT_EQ(violations(sent + a + b), "");
  EXPECT_EQ(violations(sent + b + a), "out_of_order");
  EXPECT_EQ(violations(sent + b + a, "window=1"), "");
  EXPECT_EQ(violations(subscribed(0) + published("a") + published("b") + b + arrived("a")),
            "out_of_order");
}

TEST(OrderRules, QoS0DoesNotPassTheWillOfAFormerConnection) {
  const std::string sent = subscribed(1) +
                           "connect d#1 topic=t message=will qos=1; connack d#1; close d#1; "
                           "connect d#2; connack d#2; " +
                           published("online", "d#2");
  EXPECT_EQ(violations(sent + arrived("will qos=1 id=1") + arrived("online")), "");
  EXPECT_EQ(violations(sent + arrived("online") + arrived("will qos=1 id=1")), "out_of_order");
}

TEST(OrderRules, ARetainedCopyIsDueAndNeverFollowsANewerValue) {
  const std::string before =
      published("old qos=1 retain") + "ack p#1 message=old; " + subscribed(1);
  const std::string copy = arrived("old qos=1 id=1 retain"), live = arrived("new qos=1 id=2");
  const std::string change = published("new qos=1 retain");
  EXPECT_EQ(violations(before), "wrong_retained");
  EXPECT_EQ(violations(before + change + copy + live), "");
  EXPECT_EQ(violations(before + change + live), "");
  EXPECT_EQ(violations(before + change + live + copy), "out_of_order");
}

TEST(OrderRules, AGroupKeepsWhatAMemberHasNotAcknowledged) {
  const std::string job = "a qos=1 id=1 group=$share/g/t";
  const std::string taken = subscribed(1, "$share/g/t") + "connect v#1; connack v#1; " +
                            subscribed(1, "$share/g/t", "v#1") + published("a qos=1") +
                            arrived(job, "v#1");
  const std::string again = arrived(job) + "complete s#1 id=1; ";
  EXPECT_EQ(violations(taken + "disconnect v#1; "), "lost_message");
  EXPECT_EQ(violations(taken + "disconnect v#1; " + again), "");
  EXPECT_EQ(violations(taken + "complete v#1 id=1; disconnect v#1; "), "");
  EXPECT_EQ(violations(taken + "complete v#1 id=1; disconnect v#1; " + again), "duplicate");
}

TEST(OrderRules, OnlyOpenExchangesComeAgain) {
  const std::string got = subscribed(1) + published("a qos=1") + arrived("a qos=1 id=1");
  const std::string again = resumed + arrived("a qos=1 id=1 dup", "s#2");
  EXPECT_EQ(violations(got + "disconnect s#1; " + again), "");
  EXPECT_EQ(violations(got + "complete s#1 id=1; close s#1; " + again), "");
  EXPECT_EQ(violations(got + "complete s#1 id=1; disconnect s#1; " + again), "duplicate");
  EXPECT_EQ(violations(got + "close s#1; " + resumed + arrived("a qos=1 id=1", "s#2")),
            "unmarked_duplicate");
}

TEST(OrderRules, TheBrokerMustNotCloseAConnection) {
  EXPECT_EQ(violations("closed s#1; "), "invalid_history");
}

}  // namespace
}  // namespace dunlin::history::unsettled
