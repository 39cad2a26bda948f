#include "broker/core/route_table.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "broker/mqtt/topic.hpp"
#include "tests/fakes/random.hpp"

namespace dunlin::core {
namespace {

using texts = std::vector<std::string>;

void subscribe(route_table& t, const std::string& filter) { t.add(t.route_for(filter)); }

TEST(RouteTable, AFilterIsItsOwnRoute) {
  route_table t;
  EXPECT_FALSE(t.matches("a"));
  const route r = t.route_for("dev/+/cmd/#");
  EXPECT_EQ(r, (route{"dev/+/cmd/#", "x+x#"}));
  EXPECT_FALSE(t.contains(r));
  t.add(r);
  t.add(r);
  EXPECT_TRUE(t.contains(r));
  EXPECT_EQ(t.size(), 1u);
  for (const char* topic : {"dev/7/cmd", "dev//cmd/x/y"})
    EXPECT_EQ(t.candidates(topic), texts{"dev/+/cmd/#"}) << topic;
  for (const char* topic : {"dev/7", "dev/7/state", "x/7/cmd"})
    EXPECT_FALSE(t.matches(topic)) << topic;
}

TEST(RouteTable, AFleetMakesSeventeenRoutesAndOneLookupForEachMessage) {
  route_table t;
  for (int i = 0; i < 1000; ++i) subscribe(t, "dev/" + std::to_string(i) + "/cmd/#");
  EXPECT_EQ(t.size(), route_table::siblings_max + 1);
  EXPECT_EQ(t.candidates("dev/3/cmd/x"), texts{"dev/3/cmd/#"});
  EXPECT_EQ(t.candidates("dev/999/cmd/x"), texts{"dev/999/cmd/#"});
  EXPECT_FALSE(t.matches("dev/999/telemetry"));
}

TEST(RouteTable, ASystemTopicIsNeverBehindAWildcard) {
  route_table t;
  for (int i = 0; i < 20; ++i) subscribe(t, std::to_string(i) + "/a");
  subscribe(t, "#");
  EXPECT_FALSE(t.matches("$SYS/a"));
  subscribe(t, "$SYS/a");
  EXPECT_EQ(t.candidates("$SYS/a"), texts{"$SYS/a"});
}

TEST(RouteTable, EachGroupHasARouteOfItsOwn) {
  route_table t;
  subscribe(t, "work/+");
  EXPECT_FALSE(t.has_groups());
  EXPECT_FALSE(t.contains(t.route_for("$share/g/work/+")));
  subscribe(t, "$share/g/work/+");
  EXPECT_TRUE(t.has_group("g", "work/+"));
  EXPECT_FALSE(t.has_group("h", "work/+"));
  EXPECT_EQ(t.candidates("work/1"), texts{"work/+"});
}

TEST(RouteTable, BeyondTheLimitOfShapesOnlyKnownAndCommonOnesAreAdmitted) {
  route_table t;
  std::string filter = "a";
  for (size_t i = 0; i < route_table::shapes_max; ++i, filter += "/a") {
    ASSERT_TRUE(t.admits(filter));
    subscribe(t, filter);
  }
  EXPECT_FALSE(t.admits(filter));
  EXPECT_FALSE(t.admits("a/+/c/d/e"));
  EXPECT_TRUE(t.admits("a/+/c/#"));
  EXPECT_TRUE(t.admits("b/c"));
}

TEST(RouteTable, BeyondTheLimitOfRoutesNewOnesAreWideAndThenRefused) {
  route_table t;
  const auto add_groups_until = [&t](size_t size) {
    while (t.size() < size) subscribe(t, "$share/g" + std::to_string(t.size()) + "/a");
  };
  add_groups_until(route_table::narrow_routes_max);
  EXPECT_EQ(t.route_for("a/b/c"), (route{"a/+/+", "xxx"}));
  subscribe(t, "a/b/c");
  add_groups_until(2 * route_table::narrow_routes_max);
  EXPECT_FALSE(t.admits("$share/new/a"));
  EXPECT_FALSE(t.admits("$new/a"));
  EXPECT_TRUE(t.admits("orders/new")) << "groups leave room for ordinary filters";
  add_groups_until(3 * route_table::narrow_routes_max);
  EXPECT_FALSE(t.admits("orders/new"));
  EXPECT_TRUE(t.admits("a/y/z"));
}

// Nodes plan routes with different tables, and load them in any order.
TEST(RouteTable, TheCandidatesIncludeEveryMatchingFilterAndNoneThatDoesNotMatch) {
  fakes::seeded_random random;
  SCOPED_TRACE(random.name());
  const auto make = [&random](bool is_filter) {
    std::string text = random.one_in(10) ? "$s" : std::to_string(random.below(20));
    if (is_filter && random.one_in(5)) text = "+";
    for (size_t left = random.below(3); left > 0; --left) {
      const size_t level = random.below(25);
      text += level < 20 ? "/" + std::to_string(level) : level > 20 && is_filter ? "/+" : "/";
    }
    return is_filter && random.one_in(5) ? text + "/#" : text;
  };
  route_table planners[2], loaded;
  std::set<std::string> filters;
  for (int i = 0; i < 600; ++i) {
    const route r = planners[i % 2].route_for(*filters.insert(make(true)).first);
    planners[i % 2].add(r);
    loaded.add(r);
  }
  size_t found = 0;
  for (int i = 0; i < 500; ++i) {
    const std::string topic = make(false);
    const texts candidates = loaded.candidates(topic);
    ASSERT_EQ(loaded.matches(topic), !candidates.empty()) << topic;
    for (const std::string& filter : candidates)
      ASSERT_TRUE(mqtt::matches(filter, topic)) << filter;
    for (const std::string& filter : filters) {
      if (!mqtt::matches(filter, topic)) continue;
      ASSERT_EQ(std::ranges::count(candidates, filter), 1) << filter << " " << topic;
      ++found;
    }
  }
  EXPECT_GT(found, 500u);
}

}  // namespace
}  // namespace dunlin::core
