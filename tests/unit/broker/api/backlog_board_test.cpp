#include "broker/api/backlog_board.hpp"

#include <gtest/gtest.h>

#include <algorithm>

namespace dunlin::api {
namespace {

using operate::receiver_backlog;

core::room_left room_for(uint64_t messages) {
  return {.in_capacity = {messages, core::unlimited.bytes}};
}

Backlog shown(const receiver_backlog& b) {
  backlog_board board;
  board.update({b}, 0);
  return board.show().backlogs(0);
}

TEST(BacklogBoard, WarnsAnHourBeforeAQueueIsFull) {
  for (const uint64_t per_s : {1000, 3000}) {
    backlog_board board;
    for (uint64_t s = 0; s <= 100; s += 2)
      board.update({{.length = {per_s * s, 0}, .room = room_for(9'000'000 - per_s * s)}}, s * 1000);
    const Backlog b = board.show().backlogs(0);
    EXPECT_EQ(b.full_in_s(), 9'000'000 / per_s - 100);
    EXPECT_EQ(b.warning(), per_s == 3000 ? "filling" : "");
  }
}

TEST(BacklogBoard, TheTimeUntilAStoreIsFullDoesNotDependOnTheAverageSize) {
  for (const uint64_t added : {1, 100, 10'000}) {
    const auto backlog = [](core::amount length) {
      const core::amount left{core::unlimited.messages, 1'000'000'000 - length.bytes};
      return receiver_backlog{.length = length, .room = core::room_left{.in_store = left}};
    };
    backlog_board board;
    board.update({backlog({1000, 100'000})}, 0);
    board.update({backlog({1000 + added, 1'100'000})}, 10'000);
    const Backlog b = board.show().backlogs(0);
    EXPECT_NEAR(b.full_in_s(), 9989, 20) << added;
    EXPECT_EQ(b.warning(), "") << added;
  }
}

TEST(BacklogBoard, WarnsOfAHalfFullQueueUnlessItsReceiverSetsTheRate) {
  EXPECT_EQ(shown({.length = {49, 0}, .room = room_for(51)}).warning(), "");
  EXPECT_EQ(shown({.length = {50, 0}, .room = room_for(50)}).warning(), "filling");
  EXPECT_EQ(shown({.is_connected = true, .length = {60, 0}, .room = room_for(40)}).warning(), "");
  EXPECT_EQ(shown({.is_connected = true, .length = {75, 0}, .room = room_for(25)}).warning(),
            "filling");
  EXPECT_EQ(shown({.length = {100, 0}, .room = room_for(0)}).warning(), "full");
  EXPECT_EQ(shown({.drops_oldest = true, .length = {100, 0}, .room = room_for(0)}).warning(), "");
}

TEST(BacklogBoard, WarnsBeforeALongQueueExpires) {
  EXPECT_EQ(shown({.length = {100'001, 0}, .expires_in_s = 51, .lifetime_s = 100}).warning(), "");
  EXPECT_EQ(shown({.length = {600, 0}, .expires_in_s = 50, .lifetime_s = 100}).warning(), "");
  EXPECT_EQ(shown({.length = {100'001, 0}, .expires_in_s = 50, .lifetime_s = 100}).warning(),
            "expiring");
}

TEST(BacklogBoard, WarnsBeforeAShorterQueueExpiresOnlyIfItStandsOut) {
  const auto warnings = [](uint64_t of_backend, uint64_t of_devices) {
    std::vector<receiver_backlog> all;
    all.reserve(20);
    for (int n = 0; n < 20; ++n)
      all.push_back({.name = std::to_string(n),
                     .length = {n == 0 ? of_backend : of_devices, 0},
                     .expires_in_s = 50,
                     .lifetime_s = 100});
    backlog_board board;
    board.update(all, 0);
    const Backlogs listed = board.show();
    return std::ranges::count(listed.backlogs(), "expiring", &Backlog::warning);
  };
  EXPECT_EQ(warnings(5000, 0), 0);
  EXPECT_EQ(warnings(5001, 0), 1);
  EXPECT_EQ(warnings(60'000, 6000), 0);
  EXPECT_EQ(warnings(60'001, 6000), 1);
  EXPECT_EQ(warnings(100'001, 90'000), 1);
}

TEST(BacklogBoard, ListsATopicOnlyWhenItsMessagesWillSoonBeDeleted) {
  constexpr auto queue = receiver_backlog::kind::queue;
  backlog_board board;
  board.update_queues(
      {{.of = queue, .name = "new", .length = {9, 0}, .expires_in_s = 90, .lifetime_s = 100},
       {.of = queue, .name = "old", .length = {1, 0}, .expires_in_s = 10, .lifetime_s = 100}});
  ASSERT_EQ(board.show().backlogs_size(), 1);
  EXPECT_NE(
      backlog_metrics(board.show())
          .find(R"(dunlin_backlog_warning{kind="queue",receiver="old",warning="expiring"} 1)"),
      std::string::npos);
}

TEST(BacklogBoard, LongerQueuesDoNotHideAFullOne) {
  std::vector<receiver_backlog> all;
  for (uint64_t n = 1; n <= 20; ++n) all.push_back({.name = std::to_string(n), .length = {n, n}});
  all[0].room = room_for(0);
  backlog_board board;
  board.update(all, 0);
  const Backlogs ten = board.show();
  ASSERT_EQ(ten.backlogs_size(), 10);
  EXPECT_EQ(ten.backlogs(0).name(), "1");
  EXPECT_EQ(ten.backlogs(1).name(), "20");
}

}  // namespace
}  // namespace dunlin::api
