// What the embedded queue does as time goes by, on a clock that the test moves.
#include "rules/queue/embedded_store.hpp"

#include <gtest/gtest.h>

#include "tests/unit/rules/disk_use.hpp"
#include "tests/unit/rules/temp_dir.hpp"

namespace dunlin::rules {
namespace {

using namespace std::chrono_literals;

class EmbeddedStoreTest : public ::testing::Test {
 protected:
  EmbeddedStoreTest() {
    limits_.set_retention_s(3 * 86'400);
    limits_.set_group_expiry_s(2 * 86'400);
    open();
  }
  void open() {
    store_.reset();
    store_ = std::make_unique<embedded_store>(dir_ / "q", limits_, proto::Store{}, now_);
    ASSERT_TRUE(store_->open().ok());
  }
  void send(const std::string& body) {
    queue_message m;
    m.body = body;
    ASSERT_TRUE(store_->append("t", {m}, now_).ok());
    commit();
  }
  std::vector<queue_message> take(const std::string& group) {
    auto all = store_->take({.topic = "t", .group = group, .invisible = 1min}, now_);
    commit();
    return all;
  }
  void ack(const std::string& group, const std::vector<queue_message>& all) {
    for (const auto& m : all) EXPECT_TRUE(store_->ack("t", group, m.receipt, now_));
    commit();
  }
  void advance(std::chrono::hours by) {
    now_ += by;
    store_->clean_up(now_);
    commit();
  }
  void commit() { ASSERT_TRUE(store_->commit(false).ok()); }
  static std::string bodies(const std::vector<queue_message>& all) {
    std::string joined;
    for (const auto& m : all) joined += m.body;
    return joined;
  }
  topic_status topic() { return store_->describe(now_).at(0); }

  temp_dir dir_;
  proto::EmbeddedQueue limits_;
  embedded_store::time_point now_ = std::chrono::steady_clock::now();
  std::unique_ptr<embedded_store> store_;
};

TEST_F(EmbeddedStoreTest, OldMessagesGoAndTheUnreadOnesAreCounted) {
  for (const char* body : {"1", "2", "3"}) send(body);
  const auto all = take("g");
  ack("g", {all[0], all[2]});
  advance(24h);
  send("4");
  EXPECT_EQ(topic().messages, 4u);
  EXPECT_EQ(topic().unread, 2u);
  EXPECT_EQ(topic().unread_age_s, 24u * 3600);
  advance(49h);
  EXPECT_EQ(topic().messages, 1u);
  EXPECT_EQ(topic().expired, 1u);  // "2"
  const auto left = take("g");
  ASSERT_EQ(left.size(), 1u);
  EXPECT_EQ(left[0].body, "4");
}

TEST_F(EmbeddedStoreTest, MessagesThatNobodyReadAreCountedToo) {
  for (const char* body : {"1", "2", "3"}) send(body);
  take("looks");  // without an acknowledgement
  EXPECT_EQ(topic().unread, 3u);
  advance(73h);
  EXPECT_EQ(topic().expired, 3u);
}

TEST_F(EmbeddedStoreTest, WhatIsGivenTooOftenGoesToTheQueueForDeadLetters) {
  limits_.set_attempts_max(2);
  open();
  for (const char* body : {"1", "2"}) send(body);
  ack("g", {take("g")[1]});
  now_ += 2min;
  EXPECT_EQ(bodies(take("g")), "1");
  now_ += 2min;
  EXPECT_EQ(bodies(take("g")), "");
  const auto dead = store_->take({.topic = "%DLQ%g", .group = "x"}, now_);
  ASSERT_EQ(dead.size(), 1u);
  EXPECT_EQ(dead[0].body, "1");
  open();
  EXPECT_EQ(bodies(take("g")), "") << "it is acknowledged for good";
}

// A wall clock that was set does the same as a node that was down: it is later, but nobody could
// read meanwhile.
TEST_F(EmbeddedStoreTest, OnlyTheTimeThatTheNodeRunsMakesMessagesOlder) {
  send("1");
  now_ += 1000h;
  open();
  advance(71h);
  EXPECT_EQ(topic().messages, 1u);
  advance(2h);
  EXPECT_EQ(topic().messages, 0u);
}

TEST_F(EmbeddedStoreTest, AGroupThatNobodyUsesIsRemovedAndGoesOnWhereItWas) {
  for (const char* body : {"1", "2", "3"}) send(body);
  const auto all = take("gone");
  ack("gone", {all[0], all[2]});
  ack("there", {take("there")[0]});
  advance(47h);
  take("there");
  advance(2h);
  ASSERT_EQ(topic().groups.size(), 1u);
  EXPECT_EQ(topic().groups[0].name, "there");
  for (int restarts = 0; restarts < 2; ++restarts) {
    open();
    EXPECT_EQ(topic().groups.size(), 1u);
  }
  EXPECT_EQ(bodies(take("gone")), "2");
  EXPECT_EQ(topic().groups.size(), 2u);
  open();
  EXPECT_EQ(topic().groups.size(), 2u);
}

TEST_F(EmbeddedStoreTest, AGroupThatIsAwayHoldsBackNothingAndEndsWithItsMessages) {
  limits_.set_messages_max(2);
  open();
  for (const char* body : {"1", "2"}) send(body);
  ack("gone", {take("gone")[0]});
  queue_message m;
  m.body = "3";
  ASSERT_TRUE(store_->append("t", {m}, now_).ok()) << "one may go";
  commit();
  EXPECT_FALSE(store_->append("t", {m}, now_).ok()) << "the group lacks the rest";
  advance(49h);
  ack("there", take("there"));
  send("4");
  EXPECT_EQ(topic().groups.size(), 1u);
  EXPECT_FALSE(store_->remove_group("t", "gone")) << "a new group would get the same";
  advance(73h);
  EXPECT_EQ(topic().messages, 0u);
  EXPECT_FALSE(store_->remove_group("t", "there")) << "it has nothing to remember";
}

TEST_F(EmbeddedStoreTest, TheDefaultRetentionKeepsWhatAGroupHasNotRead) {
  limits_.clear_retention_s();
  open();
  send("1");
  ack("g", take("g"));
  take("only_looks");
  advance(100h);
  EXPECT_EQ(topic().messages, 0u);
  for (const char* body : {"2", "3"}) send(body);
  open();
  advance(1000h);
  EXPECT_EQ(topic().retention_s, 0u) << "no deadline is announced";
  const auto all = take("g");
  ASSERT_EQ(bodies(all), "23");
  ack("g", {all[0]});
  advance(1h);
  EXPECT_EQ(topic().messages, 1u);
  EXPECT_EQ(topic().expired, 0u);
  EXPECT_TRUE(store_->remove_group("t", "g"));
  advance(1h);
  EXPECT_EQ(topic().messages, 0u);
}

TEST_F(EmbeddedStoreTest, AFullTopicTakesOnlyOldMessagesOfItsLastGroupAndOnlyWhenThatIsAway) {
  limits_.clear_retention_s();
  limits_.set_messages_max(2);
  open();
  send("1");
  ack("g", take("g"));
  for (const char* body : {"2", "3"}) send(body);
  const auto is_full = [this] { return !store_->append("t", {queue_message()}, now_).ok(); };
  advance(49h);
  EXPECT_TRUE(is_full()) << "the messages are not old";
  take("g");
  advance(47h);
  EXPECT_TRUE(is_full()) << "the group is not away";
  advance(2h);
  EXPECT_GT(topic().retention_s, 0u) << "the loss is announced";
  send("4");
  EXPECT_EQ(topic().expired, 1u);
  EXPECT_EQ(bodies(take("g")), "34");
}

TEST_F(EmbeddedStoreTest, RemovingAGroupThatIsAwayForgetsItsPosition) {
  for (const char* body : {"1", "2"}) send(body);
  ack("gone", take("gone"));
  advance(49h);
  EXPECT_TRUE(store_->remove_group("t", "gone"));
  EXPECT_FALSE(store_->remove_group("t", "gone"));
  commit();
  EXPECT_EQ(bodies(take("gone")), "12");
}

TEST_F(EmbeddedStoreTest, ReceiptsFromBeforeARestartAreGoodUntilTheMessageIsDeliveredAgain) {
  for (const char* body : {"1", "2", "3"}) send(body);
  const auto before = take("g");
  open();
  EXPECT_TRUE(store_->ack("t", "g", before[0].receipt, now_));
  EXPECT_TRUE(store_->ack("t", "g", before[1].receipt, now_));
  EXPECT_TRUE(store_->nack("t", "g", before[2].receipt, now_)) << "it comes again anyway";
  EXPECT_FALSE(store_->nack("t", "g", before[0].receipt, now_)) << "it is acknowledged";
  EXPECT_EQ(bodies(take("g")), "3");
}

TEST_F(EmbeddedStoreTest, AMessageStaysInvisibleWhileARuleHoldsIt) {
  for (const char* body : {"1", "2", "3"}) send(body);
  bool runs = true;
  const auto renews = std::make_shared<const std::function<bool()>>([&runs] { return runs; });
  const auto held = store_->take({.topic = "t", .group = "g", .renews = renews}, now_);
  ASSERT_EQ(bodies(held), "123");
  for (int n = 0; n < 3; ++n) {
    advance(1h);
    EXPECT_EQ(bodies(take("g")), "");
    EXPECT_GT(store_->next_visible("t", "g"), now_);
  }
  ack("g", {held[0]});
  EXPECT_TRUE(store_->nack("t", "g", held[1].receipt, now_));
  const auto returned = take("g");
  EXPECT_EQ(bodies(returned), "2");
  ack("g", returned);
  runs = false;
  advance(1h);
  EXPECT_EQ(bodies(take("g")), "3");
}

TEST_F(EmbeddedStoreTest, AnUnsignedReceiptIsRefusedAlsoAfterARestart) {
  send("1");
  take("g");
  open();
  for (const char* receipt : {"0.1", "0-1-", "0-1-0000000000000000"}) {
    EXPECT_FALSE(store_->ack("t", "g", receipt, now_)) << receipt;
    EXPECT_FALSE(store_->nack("t", "g", receipt, now_)) << receipt;
  }
  EXPECT_EQ(bodies(take("g")), "1");
}

TEST_F(EmbeddedStoreTest, NumbersOfRemovedMessagesAreNotUsedAgain) {
  send("1");
  ack("g", take("g"));
  advance(73h);  // removes the message, and the group
  open();
  send("2");
  const auto all = take("g");
  ASSERT_EQ(all.size(), 1u);
  EXPECT_EQ(all[0].body, "2");
  EXPECT_TRUE(all[0].receipt.starts_with("1-")) << all[0].receipt;
}

TEST_F(EmbeddedStoreTest, APurgedTopicGivesItsDiskSpaceBack) {
  for (int i = 0; i < 20; ++i) send(incompressible(1 << 20));
  open();
  ASSERT_GT(bytes_in(dir_.path()), 20u << 20);
  EXPECT_EQ(store_->purge("t", false), 20u);
  commit();
  EXPECT_TRUE(shrinks_below(dir_.path(), 1 << 20));
}

TEST_F(EmbeddedStoreTest, PeekCountsFromTheOldestMessageAndChangesNothing) {
  EXPECT_TRUE(absl::IsNotFound(store_->peek("t", 0, 10).status()));
  send("purged");
  ASSERT_TRUE(store_->purge("t", false).has_value());
  for (const char* body : {"1", "2", "3"}) send(body);
  EXPECT_EQ(bodies(store_->peek("t", 0, 2).value()), "12");
  EXPECT_EQ(bodies(store_->peek("t", 2, 2).value()), "3");
  EXPECT_EQ(bodies(store_->peek("t", UINT64_MAX, 2).value()), "");
  EXPECT_TRUE(store_->describe(now_).at(0).groups.empty());
  EXPECT_EQ(bodies(take("g")), "123");
}

}  // namespace
}  // namespace dunlin::rules
