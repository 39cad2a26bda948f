#include "broker/core/filter_usage.hpp"

#include <gtest/gtest.h>

#include <string>

namespace dunlin::core {
namespace {

using limit = filter_usage::limit;
constexpr filter_usage::limits roomy{1'000'000, 1000, 1000, 1000};

TEST(FilterUsage, FiltersThatDifferInOneLevelShareTheirRoutes) {
  filter_usage::limits l = roomy;
  l.routes_max = route_table::siblings_max + 1;
  filter_usage u;
  for (int i = 0; i < 1000; ++i) {
    const std::string filter = "dev/" + std::to_string(i) + "/cmd";
    ASSERT_EQ(u.exceeded_by(filter, true, l), limit::none);
    u.set(filter, true);
  }
  EXPECT_EQ(u.exceeded_by("other", true, l), limit::routes);
  EXPECT_EQ(u.exceeded_by("other", false, l), limit::none);
  u.remove("dev/0/cmd");
  EXPECT_EQ(u.exceeded_by("other", true, l), limit::none);
}

TEST(FilterUsage, OnlyUncommonShapesCount) {
  filter_usage::limits l = roomy;
  l.shapes_max = 1;
  filter_usage u;
  u.set("a/+/c/d/e", true);
  EXPECT_EQ(u.exceeded_by("x/+/y/z/w", true, l), limit::none);
  EXPECT_EQ(u.exceeded_by("+/b/+/#", true, l), limit::none);
  EXPECT_EQ(u.exceeded_by("a/b/c/d/e/f", true, l), limit::none);
  EXPECT_EQ(u.exceeded_by("a/b/+/d/e", true, l), limit::shapes);
  u.set("a/+/c/d/e", false);
  EXPECT_EQ(u.exceeded_by("a/b/+/d/e", true, l), limit::none);
}

TEST(FilterUsage, ASessionAboveItsLimitsKeepsWhatItHas) {
  const filter_usage::limits l{.bytes_max = 20, .routes_max = 1, .shared_max = 1, .shapes_max = 1};
  filter_usage u;
  for (const char* filter : {"$share/a/t", "$share/b/t", "$share/c/t"}) u.set(filter, true);
  EXPECT_EQ(u.exceeded_by("$share/b/t", true, l), limit::none);
  EXPECT_EQ(u.exceeded_by("x", false, l), limit::bytes);
  u.remove("$share/a/t");
  u.remove("$share/b/t");
  EXPECT_EQ(u.exceeded_by("x", false, l), limit::none);
  EXPECT_EQ(u.exceeded_by("$share/a/t", true, l), limit::shared);
}

TEST(FilterUsage, ItAsksToBeRebuiltAfterManyRemovals) {
  filter_usage u;
  for (int i = 0; i < 100; ++i) u.set("$share/" + std::to_string(i) + "/t", true);
  EXPECT_FALSE(u.is_wasteful());
  for (int i = 0; i < 100; ++i) u.remove("$share/" + std::to_string(i) + "/t");
  EXPECT_TRUE(u.is_wasteful());
}

}  // namespace
}  // namespace dunlin::core
