// Two nodes are apart for about as long as they wait for each other.
#include "base/log.hpp"
#include "tests/fakes/log_lines.hpp"
#include "tests/sim/cluster_fixture.hpp"

namespace dunlin::sim {
namespace {

// After a minute of silence a node forgets another one. Both do, but not at the same moment.
TEST_F(ClusterSim, NodesThatForgetEachOtherAgreeAgain) {
  nodes& n = start({1, 3});
  client& a = n.connect(0, "a");
  client& b = n.connect(1, "b");
  n.subscribe(a, "a"), n.subscribe(b, "b"), n.subscribe(b, "+/b");
  log::configure(log::level::error, log::format::text);
  fakes::log_lines logged;
  for (int i = 0; i < 10; ++i) {
    n.cut(0, 1);
    n.advance(60'000 + 500 * i);
    n.heal(0, 1);
    n.advance(15'000);
    a.publish("b", "from a", 1), b.publish("a", "from b", 1);
    n.run();
    EXPECT_EQ(a.payloads(), "from b");
    EXPECT_EQ(b.payloads(), "from a");
  }
  EXPECT_EQ(logged.end(), "");
}

// They have connected again, but their minute ends before they have heard that the other one lives.
TEST_F(ClusterSim, NodesThatForgetEachOtherAtTheSameMomentConnectAgain) {
  nodes& n = start({1, 1});
  client& a = n.connect(0, "a");
  client& b = n.connect(1, "b");
  n.subscribe(b, "b");
  for (uint64_t ms = 60; ms <= 160; ms += 10) {
    n.cut(0, 1);
    n.advance(4000);
    n.heal(0, 1);
    n.advance(ms);
    n.pause(0), n.pause(1);
    n.advance(60'000);
    n.go_on(0), n.go_on(1);
    n.advance(5000);
    a.publish("b", "from a", 1);
    n.run();
    ASSERT_EQ(b.payloads(), "from a") << ms;
  }
}

}  // namespace
}  // namespace dunlin::sim
