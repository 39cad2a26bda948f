// The fixture of tests with several nodes. At its end every node has an account of its messages.
// With SIM_DISKS in the environment the nodes store their sessions.
//
//   TEST_F(ClusterSim, SaysWhatHolds) { nodes& n = start({1, 3}); ... }
#pragma once

#include <gtest/gtest.h>

#include <cstdlib>
#include <memory>
#include <optional>
#include <vector>

#include "tests/sim/nodes.hpp"
#include "tests/sim/sim_test.hpp"

namespace dunlin::sim {

class ClusterSim : public ::testing::Test {
 protected:
  nodes& start(const std::vector<size_t>& reactors = {1, 1, 1}, const proto::Limits& limits = {}) {
    const bool disks = std::getenv("SIM_DISKS") != nullptr;
    nodes_ = std::make_unique<nodes>(random_, reactors, limits,
                                     disks ? std::optional(proto::Store()) : std::nullopt);
    EXPECT_TRUE(nodes_->all_ready());
    return *nodes_;
  }
  void TearDown() override {
    if (!nodes_) return;
    nodes_->run();
    for (size_t i = 0; i < nodes_->size(); ++i) {
      if (nodes_->runs(i)) {
        EXPECT_EQ((*nodes_)[i].check_identity(), "") << "n" << i;
      }
    }
  }

  fakes::seeded_random random_;
  ::testing::ScopedTrace trace_{__FILE__, __LINE__, random_.name()};
  std::unique_ptr<nodes> nodes_;
};

}  // namespace dunlin::sim
