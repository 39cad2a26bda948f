#include "broker/node/lost_nodes.hpp"

#include <gtest/gtest.h>

#include <algorithm>

namespace dunlin {
namespace {

// Three nodes that have run for an hour, as n1 sees them.
struct LostNodes : testing::Test {
  LostNodes() {
    facts.self = {.name = "n1", .standing = "alive"};
    start("n2");
    start("n3");
    now_ms = 3'600'000;
    observe();
  }
  operate::member_facts& node(const std::string& name) {
    const auto found = std::ranges::find(facts.others, name, &operate::member_facts::name);
    return found == facts.others.end() ? facts.others.emplace_back() : *found;
  }
  void observe() { lost.observe(facts, now_ms += 1000); }
  void start(const std::string& name) {
    node(name) = {.name = name,
                  .started_ms = now_ms,
                  .standing = "alive",
                  .link = operate::peer_facts{.accepted = true, .bytes_received = 1}};
    observe();
  }
  void end(const std::string& name, const std::string& standing = "dead") {
    node(name).link = operate::peer_facts{.bytes_received = 1};
    node(name).standing = standing;
    node(name).expelled = true;
    observe();
  }
  size_t replaced() const { return lost.count_replaced(facts); }

  int64_t now_ms = 0;
  operate::cluster_facts facts;
  lost_nodes lost;
};

TEST_F(LostNodes, EachLossNeedsItsOwnReplacement) {
  end("n3");
  EXPECT_EQ(replaced(), 0u);
  start("n4");
  EXPECT_EQ(replaced(), 1u);
  end("n4");
  EXPECT_EQ(replaced(), 1u);
  start("n5");
  EXPECT_EQ(replaced(), 2u);
}

TEST_F(LostNodes, ANodeIsNotReplacedBeforeItIsExpelled) {
  end("n3");
  node("n3").expelled = false;
  start("n4");
  EXPECT_EQ(replaced(), 0u);
}

TEST_F(LostNodes, ARestartOfAnotherNodeReplacesNobody) {
  end("n3");
  end("n2", "left");
  start("n2");
  EXPECT_EQ(replaced(), 0u);
}

TEST_F(LostNodes, ScalingInLaterDoesNotUndoAReplacement) {
  end("n3");
  start("n4");
  end("n2", "left");
  EXPECT_EQ(replaced(), 1u);
}

TEST_F(LostNodes, AReplacementMayStartShortlyBeforeTheLoss) {
  start("n4");
  end("n3");
  EXPECT_EQ(replaced(), 1u);
  now_ms += lost_nodes::overlap_ms;
  start("n5");
  now_ms += lost_nodes::overlap_ms;
  observe();
  end("n2");
  EXPECT_EQ(replaced(), 1u);
}

TEST_F(LostNodes, ANodeThatIsKilledWhileItStopsNeedsNoReplacement) {
  node("n3").leaving = true;
  observe();
  node("n3").leaving = false;  // only live nodes are reported as leaving
  end("n3");
  EXPECT_EQ(replaced(), 1u);
}

TEST_F(LostNodes, ANewNodeLeavesEarlierLossesToTheOthers) {
  node("n0") = {.name = "n0", .standing = "dead", .link = operate::peer_facts{}, .expelled = true};
  observe();
  EXPECT_EQ(replaced(), 1u);
}

}  // namespace
}  // namespace dunlin
