#include "broker/cli/rebalance.hpp"

#include <gtest/gtest.h>

namespace dunlin::commands {
namespace {

std::vector<std::string> ids(const std::string& node, size_t count) {
  std::vector<std::string> out;
  for (size_t i = 0; i < count; ++i) out.push_back(node + "-" + std::to_string(100 + i));
  return out;
}

TEST(Rebalance, NodesAboveTheAverageGiveTheirSurplus) {
  const auto moving = surplus({{"n1", ids("n1", 31)}, {"n2", ids("n2", 29)}, {"n3", {}}});
  ASSERT_EQ(moving.size(), 11u + 9u);
  EXPECT_EQ(moving[0], "n1-100");
  EXPECT_EQ(moving[10], "n1-128");  // from the whole list, not only from its beginning
  EXPECT_EQ(moving[11], "n2-100");
}

TEST(Rebalance, SmallDifferencesAreLeftAlone) {
  EXPECT_TRUE(surplus({{"n1", ids("n1", 104)}, {"n2", ids("n2", 96)}}).empty());
  EXPECT_TRUE(surplus({{"n1", ids("n1", 1)}, {"n2", {}}, {"n3", {}}}).empty());
  EXPECT_TRUE(surplus({{"n1", ids("n1", 7)}}).empty());
  EXPECT_TRUE(surplus({}).empty());
}

}  // namespace
}  // namespace dunlin::commands
