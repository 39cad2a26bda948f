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

}  // namespace
}  // namespace dunlin::operate
