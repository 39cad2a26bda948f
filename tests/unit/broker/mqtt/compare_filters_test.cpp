#include "broker/mqtt/compare_filters.hpp"

#include <gtest/gtest.h>

#include <bitset>
#include <string>
#include <utility>
#include <vector>

#include "broker/mqtt/topic.hpp"

namespace dunlin::mqtt {
namespace {

// All texts of one to `most` of these levels.
std::vector<std::string> texts(const std::vector<std::string>& levels, size_t most) {
  std::vector<std::string> all, longest = levels;
  for (size_t n = 1;; ++n) {
    all.insert(all.end(), longest.begin(), longest.end());
    if (n == most) return all;
    std::vector<std::string> longer;
    for (const auto& text : longest)
      for (const auto& level : levels) longer.push_back(text + '/' + level);
    longest = std::move(longer);
  }
}

// Compares them with what matches() says of every topic.
TEST(CompareFilters, AsTheirTopicsSay) {
  using matched = std::bitset<512>;
  const auto topics = texts({"a", "b", "", "$x"}, 4);
  ASSERT_LE(topics.size(), matched().size());
  std::vector<std::pair<std::string, matched>> filters;
  for (const auto& f : texts({"a", "b", "", "$x", "+", "#"}, 3)) {
    if (!valid_topic_filter(f)) continue;
    auto& [filter, its] = filters.emplace_back(f, matched());
    for (size_t i = 0; i < topics.size(); ++i) its[i] = matches(f, topics[i]);
  }
  EXPECT_GT(filters.size(), 150u);
  for (const auto& [a, of_a] : filters)
    for (const auto& [b, of_b] : filters) {
      ASSERT_EQ(covers(a, b), (of_b & ~of_a).none()) << a << " and " << b;
      ASSERT_EQ(overlaps(a, b), (of_a & of_b).any()) << a << " and " << b;
    }
}

}  // namespace
}  // namespace dunlin::mqtt
