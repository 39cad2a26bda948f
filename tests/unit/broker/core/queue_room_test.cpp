#include "broker/core/queue_room.hpp"

#include <gtest/gtest.h>

namespace dunlin::core {
namespace {

constexpr amount capacity{100, 100'000};

store_space space_with(uint64_t used_bytes) {
  return {.used = {0, used_bytes}, .limit = {unlimited.messages, 8000}};
}

// Adds bytes to one queue as long as it takes them, and returns its size.
uint64_t fill(store_space& s) {
  amount length;
  while (s.takes(length)) ++length.bytes, ++s.used.bytes;
  return length.bytes;
}

TEST(StoreSpace, OneQueueGetsHalfAndAllTogetherThreeQuarters) {
  store_space s = space_with(0);
  EXPECT_EQ(s.room({}).bytes, 4000u);
  EXPECT_EQ(fill(s), 4000u);
  EXPECT_EQ(fill(s), 1333u);
  for (int i = 0; i < 50; ++i) fill(s);
  EXPECT_LE(s.used.bytes, 6000u);
}

TEST(StoreSpace, ADeclaredGroupGoesOnWhenSessionsHaveStopped) {
  store_space s = space_with(6000);
  EXPECT_FALSE(s.takes({}));
  s.is_for_declared_group = true;
  EXPECT_EQ(fill(s), 1000u);
}

TEST(StoreSpace, TheNumberOfMessagesIsBoundedLikeTheirSize) {
  const store_space s{.used = {400, 0}, .limit = {800, unlimited.bytes}};
  EXPECT_FALSE(s.takes({400, 0}));
  EXPECT_TRUE(s.takes({100, 0}));
}

TEST(QueueBase, RisesOnlyWhileNobodyIsPacedAndThereIsRoom) {
  queue_base base;
  base.follow({500, 500}, space_with(500), true);
  EXPECT_EQ(base.value().messages, 0u);
  base.follow({600, 600}, space_with(600), false);
  EXPECT_EQ(base.value().messages, 600u);
  base.follow({700, 700}, space_with(6000), false);
  EXPECT_EQ(base.value().messages, 600u);
}

TEST(QueueBase, StaysAtTheLowestLength) {
  queue_base base;
  base.begin({500, 500}, capacity, space_with(500));
  base.follow({200, 200}, space_with(200), true);
  base.follow({250, 250}, space_with(250), true);
  EXPECT_EQ(base.value().messages, 200u);
}

// Otherwise each reconnect would let it grow by its capacity again.
TEST(QueueBase, AQueueThatHasUsedItsShareBeginsFull) {
  queue_base base;
  base.begin({500, 4000}, capacity, space_with(4000));
  EXPECT_EQ(base.value().messages, 400u);
}

TEST(QueueBase, EndsWithACap) {
  queue_base base;
  base.begin({500, 500}, capacity, space_with(500));
  base.follow({500, 500}, {}, false);
  EXPECT_EQ(base.value().messages, 0u);
}

}  // namespace
}  // namespace dunlin::core
