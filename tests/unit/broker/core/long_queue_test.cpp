#include "broker/core/long_queue.hpp"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "broker/core/sweep_step.hpp"
#include "tests/fakes/random.hpp"

namespace dunlin::core {
namespace {

using ranges = std::vector<long_queue::range>;
using names = std::vector<long_queue::name>;

mqtt::message_ptr message(int n) {
  return mqtt::message::make({.topic = "t", .payload = std::to_string(n), .qos = 1});
}

TEST(LongQueue, IgnoresTheAnswersThatWereDueWhenItErased) {
  long_queue q;
  for (int n = 1; n <= 3; ++n) q.add(delivery{.msg = message(n), .qos = 1, .stored = true});
  ASSERT_EQ(q.to_let_go(1).size(), 3u);
  EXPECT_EQ(q.erase_recent_if([](const delivery& d) { return d.msg->payload() == "2"; }),
            ranges{{1}});
  q.let_go({1, 2, 3}, 0);
  ASSERT_EQ(q.to_let_go(1).size(), 2u);
  q.let_go({1, 3}, 0);

  ASSERT_EQ(q.to_read(2).size(), 2u);
  EXPECT_EQ(q.erase_stored_if([](long_queue::name n) { return n.number == 1; }), ranges{{0}});
  names lost;
  EXPECT_TRUE(q.take_read({message(1), message(3)}, lost).empty());
  EXPECT_EQ(q.to_read(2), std::vector<uint64_t>{3});
  EXPECT_EQ(q.bytes(), message(3)->footprint());
}

TEST(LongQueue, OffersEachPageForFilteringWhateverTheirOrder) {
  long_queue q;
  for (const uint64_t page : {8, 5, 9, 6}) q.add(long_queue::stored{.number = page_name(page, 1)});
  std::vector<uint64_t> filtered;
  for (uint64_t page = 0; (page = q.page_to_filter(page, q.size())) != 0;) {
    filtered.push_back(page);
    q.take_filtered({{.number = paged_number(page)}}, [](size_t) { return true; });
  }
  EXPECT_EQ(filtered, (std::vector<uint64_t>{5, 6, 8, 9}));
}

TEST(LongQueue, MovesTheMessagesOfOneSharedSubscription) {
  long_queue q, moved;
  const auto add = [&q](int n, uint32_t share) {
    q.add(delivery{
        .msg = message(n), .subscription_ids = shared_text("ids"), .qos = 1, .share = share});
  };
  for (const uint32_t share : {7, 0, 9}) add(1, share);
  q.to_let_go(1);
  q.let_go({1, 1, 1}, 0);
  add(2, 7);
  EXPECT_EQ(q.shares(), (std::vector<uint32_t>{7, 9}));
  EXPECT_EQ(q.of_share(7).messages, 2u);
  EXPECT_EQ(q.move_share(7, moved), (ranges{{0}, {3}}));
  EXPECT_EQ(q.shares(), std::vector<uint32_t>{9});
  EXPECT_EQ(q.drop_oldest(), (long_queue::name{1, 0}));
  EXPECT_EQ(q.drop_oldest(), (long_queue::name{1, 9}));

  names lost;
  moved.to_read(9);
  const delivery first = moved.take_read({message(1)}, lost).at(0);
  EXPECT_EQ(first.share, 7u);
  EXPECT_EQ(first.subscription_ids.view(), "ids");
  EXPECT_EQ(moved.take_recent(9).at(0).msg->payload(), "2");
  EXPECT_FALSE(moved.has_shared());
}

TEST(LongQueue, SweepsInStepsAndNotDuringARead) {
  long_queue q;
  uint64_t number = 0;
  for (const uint32_t expires_s : {0, 1, 9, 1, 1, 0})
    q.add(long_queue::stored{.number = ++number, .expires_s = expires_s, .bytes = 10});
  sweep_step step{.now_ms = 5000, .removals_left = 2};
  const auto gone = q.sweep(step, 0);
  EXPECT_EQ(gone.names, (names{{4}, {2}}));
  EXPECT_EQ(gone.places, (ranges{{3}, {1}}));
  EXPECT_EQ(step.next_ms, 9000u);
  EXPECT_EQ(q.bytes(), 40u);

  EXPECT_EQ(q.to_read(9), (std::vector<uint64_t>{1, 3, 5, 6}));
  step.removals_left = 2;
  EXPECT_TRUE(q.sweep(step, 0).names.empty());
  EXPECT_EQ(step.next_ms, step.now_ms);
}

// Messages come and go, and the store answers late. Now and then its disk fails.
TEST(LongQueue, KeepsItsOrderWhateverIsInMemory) {
  fakes::seeded_random random;
  SCOPED_TRACE(random.name());
  long_queue q;
  std::map<uint64_t, mqtt::message_ptr> disk;
  std::vector<mqtt::message_ptr> asked;
  std::vector<uint64_t> read;
  int last = 0, next = 0;
  const auto take = [&](std::vector<delivery> all) {
    for (const delivery& d : all) ASSERT_EQ(d.msg->payload(), std::to_string(next++));
  };
  for (int step = 0; step < 50'000; ++step) {
    const size_t what = random.below(11);
    if (what < 5) {
      q.add(delivery{.msg = message(last++), .qos = 1, .stored = true});
    } else if (what == 5 && asked.empty()) {
      asked = q.to_let_go(1 + random.below(20));
    } else if (what == 6 && !asked.empty()) {
      std::vector<uint64_t> numbers;
      const bool fails = random.one_in(10);
      for (const auto& m : asked) {
        if (fails) break;
        numbers.push_back(std::stoull(std::string(m->payload())) + 1);
        disk[numbers.back()] = m;
      }
      asked.clear();
      EXPECT_EQ(q.let_go(numbers, 0), 0u);
    } else if (what == 7 && read.empty()) {
      read = q.to_read(random.below(20));
    } else if (what == 8 && !read.empty()) {
      std::vector<mqtt::message_ptr> found;
      for (const uint64_t number : read) found.push_back(disk.at(number));
      read.clear();
      names lost;
      take(q.take_read(found, lost));
      EXPECT_TRUE(lost.empty());
    } else if (what == 9 && read.empty()) {
      take(q.take_recent(random.below(20)));
    } else if (what == 10) {
      for (size_t n = random.below(4); n > 0; --n)
        if (const uint64_t number = q.drop_oldest().number) {
          ASSERT_EQ(number, static_cast<uint64_t>(++next));
        }
    }
    ASSERT_EQ(q.size(), static_cast<size_t>(last - next));
  }
  EXPECT_GT(next, 1000);
}

TEST(LongQueue, AMessageThatTheStoreHasRefusedGoes) {
  long_queue q;
  for (int n = 0; n < 3; ++n) q.add(delivery{.msg = message(n), .qos = 1, .stored = true});
  EXPECT_TRUE(q.to_let_go(4).empty());
  EXPECT_EQ(q.to_let_go(3).size(), 3u);
  EXPECT_EQ(q.let_go({7, 0, 9}, 0), 1u);
  EXPECT_EQ(q.to_read(10), (std::vector<uint64_t>{7, 9}));
}

TEST(LongQueue, ExpiredMessagesMakeRoom) {
  long_queue q;
  for (const uint32_t s : {10, 20, 0, 10}) q.add({.number = s + 1, .expires_s = s, .bytes = 100});
  EXPECT_EQ(q.drop_expired(15'000), names{{11}});
  EXPECT_EQ(q.drop_expired(25'000), names{{21}});
  EXPECT_TRUE(q.drop_expired(25'000).empty());
  EXPECT_EQ(q.size(), 2u);
}

TEST(LongQueue, AMessageThatCannotBeReadIsTold) {
  long_queue q;
  for (const uint64_t number : {7, 8, 9}) q.add({.number = number, .bytes = 100, .qos = 1});
  EXPECT_EQ(q.to_read(10), (std::vector<uint64_t>{7, 8, 9}));
  EXPECT_TRUE(q.to_read(10).empty());
  names lost;
  EXPECT_EQ(q.take_read({message(7), {}, message(9)}, lost).size(), 2u);
  EXPECT_EQ(lost, names{{8}});
  EXPECT_TRUE(q.empty());
  EXPECT_EQ(q.bytes(), 0u);
}

}  // namespace
}  // namespace dunlin::core
