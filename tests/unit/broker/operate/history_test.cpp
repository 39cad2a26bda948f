#include <gtest/gtest.h>

#include <filesystem>

#include "broker/operate/history/observer.hpp"

namespace dunlin::operate {
namespace {

TEST(History, AStarInAClientPatternMatchesAnyText) {
  for (const char* pattern : {"*", "abab", "a*", "*ab", "ab*ab", "*b*b", "a**b"})
    EXPECT_TRUE(matches_client_pattern(pattern, "abab")) << pattern;
  for (const char* pattern : {"", "ab", "b*", "*a", "aba*bab", "*c*"})
    EXPECT_FALSE(matches_client_pattern(pattern, "abab")) << pattern;
}

TEST(History, OnlyAValidTraceparentWithItsFlagIsSampled) {
  const std::string ids = "-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-",
                    good = "00" + ids + "01";
  EXPECT_EQ(sampled_context(good).value().span_id, "00f067aa0ba902b7");
  EXPECT_TRUE(sampled_context("01" + ids + "0b-more"));
  const std::string others[] = {"00" + ids + "0a", "ff" + ids + "01", good + "-more",
                                std::string(good).replace(3, 32, 32, '0')};
  for (const std::string& bad : others) EXPECT_FALSE(sampled_context(bad)) << bad;
  for (size_t i = 0; i < good.size(); ++i) {
    EXPECT_FALSE(sampled_context(good.substr(0, i))) << i;
    EXPECT_FALSE(sampled_context(std::string(good).replace(i, 1, "G"))) << i;
  }
}

TEST(History, TheDiskDeletesOldEventsWithTheirIndexAlsoAfterARestart) {
  const std::string path = testing::TempDir() + "/history";
  std::filesystem::remove_all(path);
  for (const int64_t at_us : {10, 20, 30})
    ASSERT_TRUE(make_disk_history(path, {})
                    ->write({{.at_us = at_us, .client_id = "c", .message_id = "m"}})
                    .ok());
  const auto store = make_disk_history(path, {});
  const auto left = [&] {
    return store->read({.client_id = "c", .most = 9})->size() +
           store->read({.message_id = "m", .most = 9})->size();
  };
  EXPECT_EQ(left(), 6u);
  EXPECT_TRUE(store->trim(20, 1 << 20).ok());
  EXPECT_EQ(left(), 4u);
  EXPECT_TRUE(store->trim(0, 300).ok());
  EXPECT_EQ(left(), 2u);
  EXPECT_EQ(store->read({.client_id = "c", .most = 9})->at(0).at_us, 30);
}

TEST(History, AnHourOfBroadcastsIsOneEventForEachClientWrittenThreeTimes) {
  constexpr size_t clients = 6000;
  const proto::History c;
  drop_counters counters;
  drop_counters::events out;
  for (const int64_t s : {0, 1, 30, 60, 61, 600, 3599, 3600}) {
    for (size_t i = 0; i < clients; ++i)
      ASSERT_TRUE(counters.add(std::to_string(i), "not_connected", 1, c, s * 1'000'000));
    for (int step = 0; step < 6; ++step) counters.sweep(clients / 6, c, s * 1'000'000, out);
  }
  ASSERT_EQ(out.size(), 3 * clients);
  EXPECT_EQ(out.back().at_us, 0);
  EXPECT_EQ(out.back().count, 8u);
}

TEST(History, CommonDropsLeaveRoomForOthersAndTheRoomReturns) {
  proto::History c;
  c.set_bytes_max(1 << 20);
  drop_counters counters;
  int taken = 0;
  while (counters.add(std::to_string(taken), "not_connected", 1, c, 0)) ++taken;
  EXPECT_LT(taken, 300);
  EXPECT_TRUE(counters.add("lamp", "queue_full", 1, c, 0));
  EXPECT_TRUE(counters.add("lamp", "not_connected", 1, c, 3'600'000'000));
}

}  // namespace
}  // namespace dunlin::operate
