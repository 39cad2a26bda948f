#include "broker/routing/router.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>

namespace dunlin {
namespace {

// Takes the place of the session that sends the batches.
struct fake_sender {
  std::vector<publish_batch> sent;

  template <class To>
  void send(const To&, publish_batch b) {
    sent.push_back(std::move(b));
  }
  // The topics of each batch, the batches in alphabetical order.
  std::string topics() {
    std::vector<std::string> all;
    for (const publish_batch& b : std::exchange(sent, {})) {
      std::string& one = all.emplace_back();
      for (const publish_item& i : b.items) one += std::string(i.msg->topic()) + " ";
    }
    std::sort(all.begin(), all.end());
    std::string out;
    for (const auto& one : all) out += one + "| ";
    return out;
  }
};

class RouterTest : public ::testing::Test {
 protected:
  RouterTest() {
    node_.shards.resize(4);
    node_.registries.resize(4);
  }
  static mqtt::message_ptr message(std::string_view topic) {
    return mqtt::message::make({.topic = topic, .payload = "x"}, 1000);
  }
  void add(std::string_view topic) {
    to_.add(node_, message(topic), core::incoming::no_slot, to_.repeats(topic));
  }
  // Another topic that goes to another shard than this one.
  std::string elsewhere(std::string_view topic) const {
    for (char c = 'a';; ++c)
      if (const std::string t(1, c); node_.shard_of(t) != node_.shard_of(topic)) return t;
  }

  node_context node_;
  router to_;
  fake_sender sender_;
};

TEST_F(RouterTest, EachShardGetsOneBatchWithItsMessagesInOrder) {
  const std::string other = elsewhere("home/1");
  add("home/1/a"), add(other), add("home/1/b"), add("home/1/b"), add(other);
  EXPECT_EQ(to_.batches(), 2u);
  to_.send_all(sender_, node_, 7, {});
  for (const publish_batch& b : sender_.sent) EXPECT_EQ(b.read, 7u);
  EXPECT_EQ(sender_.topics(), other < "home/1"
                                  ? other + " " + other + " | home/1/a home/1/b home/1/b | "
                                  : "home/1/a home/1/b home/1/b | " + other + " " + other + " | ");
  EXPECT_EQ(to_.batches(), 0u);
  to_.send_all(sender_, node_, 8, {});
  EXPECT_EQ(sender_.topics(), "") << "nothing is sent twice";
}

TEST_F(RouterTest, OnlyTheTopicOfTheLastMessageOfThisReadRepeats) {
  add("a");
  EXPECT_TRUE(to_.repeats("a"));
  EXPECT_FALSE(to_.repeats("b"));
  to_.send_all(sender_, node_, 1, {});
  EXPECT_FALSE(to_.repeats("a")) << "another client may not be allowed to publish there";
}

TEST_F(RouterTest, AMessageForOneClientGoesToItsRegistryUnlessItIsDelayed) {
  // The topics "home/p2p/..." have one shard and many registries.
  for (char c = 'a'; c < 'q'; ++c) add(std::string("home/p2p/") + c);
  const uint32_t registries = to_.batches();
  EXPECT_GT(registries, 1u);
  to_.send_all(sender_, node_, 1, {});
  for (char c = 'a'; c < 'q'; ++c)
    to_.add(node_, {message(std::string("home/p2p/") + c), core::incoming::no_slot, {}, 5});
  EXPECT_EQ(to_.batches(), 1u);
}

TEST(NodeContext, AFilterStandsInEveryShardWhenItsFirstTwoLevelsHaveAWildcard) {
  for (const char* filter : {"#", "+/a", "a/+", "a/#", "a/+/b"})
    EXPECT_TRUE(node_context::in_every_shard(filter)) << filter;
  for (const char* filter : {"a", "a/b", "a/b/+", "a/b/#"})
    EXPECT_FALSE(node_context::in_every_shard(filter)) << filter;
}

TEST(NodeContext, OnlyTheSecondLevelP2pNamesAClient) {
  EXPECT_EQ(node_context::p2p_target("home/p2p/lamp"), "lamp");
  EXPECT_EQ(node_context::p2p_target("home/p2p/GID@@@a/b"), "GID@@@a/b");
  for (const char* topic :
       {"p2p/lamp", "home/a/p2p/lamp", "home/p2p", "home/p2px/lamp", "home/", ""})
    EXPECT_EQ(node_context::p2p_target(topic), "") << topic;
}

}  // namespace
}  // namespace dunlin
