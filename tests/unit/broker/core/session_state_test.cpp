#include "broker/core/session_state.hpp"

#include <gtest/gtest.h>

#include "broker/mqtt/properties.hpp"

namespace dunlin::core {
namespace {

constexpr uint64_t now = 10'000;

std::unique_ptr<will> will_of(const char* payload, uint32_t delay_s,
                              std::optional<uint32_t> expiry_s = {}) {
  mqtt::publish p;
  p.topic = "gone";
  p.payload = payload;
  return std::make_unique<will>(will{mqtt::message::make(p, now), delay_s, expiry_s});
}

TEST(SessionState, FindsItsSubscriptionsByTheFilterAsTheClientWroteIt) {
  session_state s;
  EXPECT_TRUE(s.subscribe(filter_ptr("a/+"), {{.qos = 1}, 7}));
  EXPECT_FALSE(s.subscribe(filter_ptr("a/+"), {{.qos = 2}, 8})) << "it replaces the first";
  EXPECT_EQ(s.subscriptions().find(std::string_view("a/+"))->second.options.qos, 2);
  EXPECT_EQ(s.subscriptions().find(std::string_view("a/+"))->second.id, 8u);
  EXPECT_TRUE(s.unsubscribe("a/+"));
  EXPECT_FALSE(s.unsubscribe("a/+"));
  EXPECT_TRUE(s.subscriptions().empty());
}

TEST(SessionState, KnowsWhichSubscriptionsAreShared) {
  session_state s;
  s.subscribe(filter_ptr("a"), {});
  EXPECT_FALSE(s.shares());
  s.subscribe(filter_ptr("$share/workers/jobs/#"), {});
  ASSERT_TRUE(s.shares());
  const auto shared = s.shared_subscriptions();
  ASSERT_EQ(shared.size(), 1u);
  EXPECT_EQ(shared[0].group.view(), "workers");
  EXPECT_EQ(shared[0].filter.view(), "jobs/#");
  s.unsubscribe("$share/workers/jobs/#");
  EXPECT_FALSE(s.shares());
}

TEST(SessionState, ExpiresSoManySecondsAfterItsConnection) {
  session_state s;
  s.connected(60, "ann", nullptr);
  s.disconnected(now);
  EXPECT_EQ(s.expires_at_ms(), now + 60'000);
  EXPECT_EQ(s.next_event_ms(), now + 60'000);
  EXPECT_EQ(s.user_name(), "ann");
  s.set_expiry(session_state::never_s);
  EXPECT_GT(s.expires_at_ms(), now + (1ull << 60));
}

TEST(SessionState, TheWillIsDueAfterItsDelayOrWithTheEndOfTheSession) {
  session_state s;
  s.connected(60, "", will_of("w", 5));
  s.disconnected(now);
  EXPECT_EQ(s.will_due_ms(), now + 5000);
  EXPECT_EQ(s.next_event_ms(), now + 5000);
  s.set_expiry(3);
  EXPECT_EQ(s.will_due_ms(), now + 3000) << "[MQTT-3.1.3-9]";
  EXPECT_EQ(s.take_will(now)->payload(), "w");
  EXPECT_FALSE(s.has_will());
  EXPECT_EQ(s.next_event_ms(), now + 3000);
}

TEST(SessionState, TheExpiryOfAWillCountsFromWhenItIsPublished) {
  session_state s;
  s.connected(600, "", will_of("w", 100, 10));
  const auto msg = s.take_will(now + 100'000);
  EXPECT_FALSE(msg->expired(now + 109'000));
  EXPECT_TRUE(msg->expired(now + 111'000));
}

TEST(SessionState, ClearDropsAllButTheWillAndCountsTheMessages) {
  session_state s;
  s.connected(600, "", will_of("w", 100));
  s.subscribe(filter_ptr("$share/g/a"), {});
  tally t;
  mqtt::publish p;
  p.topic = "a";
  p.qos = 1;
  s.to_client.offer({mqtt::message::make(p, now), {}, 1}, {}, now, nullptr, false, t);
  s.from_client.add(5, 2);
  s.from_client.end_read(1);
  s.clear(t);
  EXPECT_EQ(t.session_ended, 1u);
  EXPECT_TRUE(s.subscriptions().empty());
  EXPECT_FALSE(s.shares());
  EXPECT_EQ(s.from_client.check_qos2(5), incoming::seen::no);
  EXPECT_TRUE(s.has_will());
}

}  // namespace
}  // namespace dunlin::core
