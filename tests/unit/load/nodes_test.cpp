#include "load/nodes.hpp"

#include <gtest/gtest.h>

namespace dunlin::load {
namespace {

constexpr uint64_t ms = 1'000'000;

std::vector<node_view> three() {
  std::vector<node_view> nodes(3);
  for (size_t i = 0; i < nodes.size(); ++i) {
    nodes[i].name = std::string(1, char('a' + i));
    nodes[i].connected = 10;
  }
  return nodes;
}

std::vector<path_view> good_paths() {
  path_view p;
  p.expected = p.timed = 1000;
  p.p99_ns = ms;
  return std::vector<path_view>(9, p);
}

TEST(Nodes, ThatAreWellHaveNoComplaint) {
  EXPECT_EQ(complaints(three(), good_paths()), std::vector<std::string>(3));
}

TEST(Nodes, GoneIsWhoLostAllConnectionsWhileOthersServe) {
  auto nodes = three();
  nodes[1].ended = 10;
  nodes[2].ended = 1;
  nodes[1].error = nodes[2].error = "closed by the broker";
  mark_gone(nodes);
  EXPECT_FALSE(nodes[0].gone);
  EXPECT_TRUE(nodes[1].gone);
  EXPECT_FALSE(nodes[2].gone);
  auto paths = good_paths();
  paths[0 * 3 + 1].missing = 7;  // to the node that is gone: no fault of the others
  const auto said = complaints(nodes, paths);
  EXPECT_EQ(said[0], "");
  EXPECT_EQ(said[1], "down: 10 connections ended (closed by the broker)");
  EXPECT_EQ(said[2], "1 of 10 connections ended (closed by the broker)");
}

TEST(Nodes, NoneIsGoneWhenNobodyServes) {
  auto nodes = three();
  for (node_view& n : nodes) n.ended = n.connected;
  mark_gone(nodes);
  for (const node_view& n : nodes) EXPECT_FALSE(n.gone) << n.name;
}

TEST(Nodes, WithoutClientsAreNotGone) {
  auto nodes = three();
  nodes[1].connected = 0;
  mark_gone(nodes);
  EXPECT_FALSE(nodes[1].gone);
}

TEST(Nodes, RefusedConnectionsAreTold) {
  auto nodes = three();
  nodes[2].connected = 0;
  nodes[2].refused = 4;
  nodes[2].error = "Connection refused";
  EXPECT_EQ(complaints(nodes, good_paths())[2], "4 connections refused (Connection refused)");
}

TEST(Nodes, LossIsChargedToTheNodeThatAllLossyPathsShare) {
  auto paths = good_paths();
  paths[0 * 3 + 1].missing = 5;
  paths[1 * 3 + 2].missing = 4;
  paths[2 * 3 + 1].duplicates = 3;
  const auto said = complaints(three(), paths);
  EXPECT_EQ(said[0], "");
  EXPECT_EQ(said[1], "9 messages lost; 3 duplicated (a to b, b to c, c to b)");
  EXPECT_EQ(said[2], "");
}

TEST(Nodes, LossBetweenTwoNodesIsChargedToBoth) {
  auto paths = good_paths();
  paths[0 * 3 + 0].reordered = 2;
  paths[1 * 3 + 2].missing = 1;
  const auto said = complaints(three(), paths);
  EXPECT_EQ(said[0], "2 reordered (a to a)");
  EXPECT_EQ(said[1], "1 messages lost (b to c)");
  EXPECT_EQ(said[2], "1 messages lost (b to c)");
}

TEST(Nodes, NoneIsWellWhenNothingCrosses) {
  auto paths = good_paths();
  for (size_t i = 0; i < paths.size(); ++i) paths[i].missing = i / 3 == i % 3 ? 0 : 1000;
  for (const std::string& said : complaints(three(), paths))
    EXPECT_NE(said.find("4000 messages lost"), std::string::npos) << said;
}

TEST(Nodes, SlowIsWhoseEveryPathIsSlow) {
  auto paths = good_paths();
  for (size_t i = 0; i < 3; ++i) paths[1 * 3 + i].p99_ns = paths[i * 3 + 1].p99_ns = 50 * ms;
  const auto said = complaints(three(), paths);
  EXPECT_EQ(said[0], "");
  EXPECT_EQ(said[1], "slow: p99 50.0 ms, where 1.0 ms is usual");
  EXPECT_EQ(said[2], "");
}

}  // namespace
}  // namespace dunlin::load
