#include "cluster/channel.hpp"

#include <gtest/gtest.h>

namespace dunlin::cluster {
namespace {

TEST(Channel, CountsTheMessagesThatTheOtherSideHasNotTaken) {
  channel c;
  proto::Frame f;
  f.mutable_messages()->add_count(2);
  f.mutable_messages()->add_count(3);
  c.send(f, "five messages", nullptr);
  proto::Frame other;
  other.mutable_interests()->add_added(1);
  c.send(other, {}, nullptr);
  EXPECT_EQ(c.kept_messages(), 5u);
  EXPECT_GT(c.kept_bytes(), 13u);
  proto::Frame answer;
  answer.set_taken(1);
  c.take(answer);
  EXPECT_EQ(c.kept_messages(), 0u);
  EXPECT_GT(c.kept_bytes(), 0u);
  answer.set_taken(2);
  c.take(answer);
  EXPECT_EQ(c.kept_bytes(), 0u);
}

TEST(Channel, KnowsWhichMessagesWouldBeLost) {
  channel c;
  proto::Frame f, copies;
  f.mutable_messages()->add_count(5);
  f.mutable_messages()->set_retained(2);
  copies.mutable_messages()->add_count(7);
  copies.mutable_messages()->set_copies(true);
  c.send(f, "x", nullptr);
  c.send(copies, "x", nullptr);
  EXPECT_EQ(c.kept_messages(), 12u);
  EXPECT_EQ(c.unique_messages(), 3u);
  c.drop_all();
  EXPECT_EQ(c.unique_messages(), 0u);
}

TEST(Channel, DropsTheTakesThatNobodyWaitsForAnyMore) {
  channel c;
  proto::Frame take, offer;
  take.mutable_transfer()->set_step(proto::Transfer::TAKE);
  offer.mutable_transfer()->set_step(proto::Transfer::OFFER);
  c.send(take, {}, nullptr);
  c.send(offer, "kept", nullptr);
  c.drop_takes();
  std::string again;
  c.resume(0, again);
  EXPECT_NE(again.find("kept"), std::string::npos);
  proto::Frame answer;
  answer.set_taken(1);
  c.take(answer);
  const size_t left = c.kept_bytes();
  EXPECT_EQ(left, again.size());
}

TEST(Channel, KeepsMessagesForASideThatHasForgottenAllElse) {
  channel c;
  proto::Frame interests, messages;
  interests.mutable_interests()->add_added(1);
  messages.mutable_messages()->add_count(1);
  c.send(interests, {}, nullptr);
  c.send(messages, "taken", nullptr);
  c.send(messages, "not taken", nullptr);
  c.send(interests, {}, nullptr);
  c.keep_only_messages();
  EXPECT_EQ(c.kept_messages(), 2u);
  std::string again;
  c.resume(2, again);
  EXPECT_TRUE(again.ends_with("not taken"));
  EXPECT_EQ(again.size(), c.kept_bytes());
  c.drop_all();
  EXPECT_EQ(c.kept_messages(), 0u);
  EXPECT_EQ(c.kept_bytes(), 0u);
}

}  // namespace
}  // namespace dunlin::cluster
