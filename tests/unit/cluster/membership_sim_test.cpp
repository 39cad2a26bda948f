// Many nodes on one simulated clock, with a network that delays messages and loses 1 % of them.
// MEMBERSHIP_RUNS: how many runs with 200 nodes. DUNLIN_SEED: the seed of the first one.
#include <gtest/gtest.h>

#include <cstdlib>
#include <map>

#include "tests/unit/cluster/simulated_nodes.hpp"

namespace dunlin::cluster {
namespace {

uint64_t from_environment(const char* name, uint64_t otherwise) {
  const char* given = std::getenv(name);
  return given ? std::strtoull(given, nullptr, 10) : otherwise;
}

const uint64_t first_seed = from_environment("DUNLIN_SEED", 1);

std::string why(uint64_t seed, const simulated_nodes& nodes) {
  std::string text = "DUNLIN_SEED=" + std::to_string(seed);
  for (size_t i = nodes.log.size() < 30 ? 0 : nodes.log.size() - 30; i < nodes.log.size(); ++i) {
    text += "\n" + nodes.log[i];
  }
  return text;
}

// The longest time that each kind of news took.
std::map<std::string, uint64_t> longest;

void expect_within(uint64_t ms, const std::string& what, uint64_t took, uint64_t seed,
                   const simulated_nodes& nodes) {
  longest[what] = std::max(longest[what], took);
  EXPECT_LE(took, ms) << what << ", " << why(seed, nodes);
}

void print_longest() {
  for (auto& [what, ms] : longest) std::printf("%s: %llu ms at most\n", what.c_str(), ms + 0ull);
  longest.clear();
}

void run_200(uint64_t seed) {
  simulated_nodes nodes(200, seed);
  auto begin = nodes.now();
  auto wait_for = [&](const std::string& what, const std::function<bool()>& done) {
    nodes.run_until(done, 6000);
    expect_within(5000, what, nodes.now() - begin, seed, nodes);
  };
  wait_for("a start of 200 nodes", [&] { return nodes.all_alive(); });
  nodes.run(500);
  EXPECT_EQ(nodes.deaths, 0) << why(seed, nodes);

  begin = nodes.now();
  auto joined = nodes.join();
  nodes.leave(3);
  nodes.stop(4);
  nodes.kill(5, 6);
  wait_for("a goodbye", [&] { return nodes.all_see(3, standing::left); });
  wait_for("a process that is gone", [&] { return nodes.all_see(5, standing::dead); });
  wait_for("a join", [&] { return nodes.all_see(joined, standing::alive); });
  wait_for("a silent death", [&] { return nodes.all_see(4, standing::dead); });
  nodes.run(500);
  EXPECT_EQ(nodes.deaths, 2 * 198) << why(seed, nodes);
  EXPECT_LE(nodes.largest_message, 4096u);
}

TEST(MembershipSimulation, NewsReaches200NodesWithin5SecondsAndNobodyDiesWithoutReason) {
  auto runs = from_environment("MEMBERSHIP_RUNS", 1);
  for (uint64_t seed = first_seed; seed < first_seed + runs && !HasFailure(); ++seed) run_200(seed);
  print_longest();
}

TEST(MembershipSimulation, ASilentNodeIsGivenUpByEverybodyWithin3Seconds) {
  for (uint64_t seed = first_seed; seed < first_seed + 300; ++seed) {
    simulated_nodes nodes(2 + seed % 12, seed);
    nodes.run(2000 + seed % 500);
    nodes.stop(1);
    expect_within(3000, "a silent death",
                  nodes.run_until([&] { return nodes.all_see(1, standing::dead); }, 5000), seed,
                  nodes);
  }
  print_longest();
}

TEST(MembershipSimulation, AKilledNodeIsKnownEverywhereWithinHalfASecond) {
  for (uint64_t seed = first_seed; seed < first_seed + 300; ++seed) {
    simulated_nodes nodes(3 + seed % 8, seed);
    nodes.run(2000);
    nodes.kill(1, 2);
    // If the news is lost, it comes with the next ping, and that takes up to 20 ms.
    expect_within(530, "a process that is gone",
                  nodes.run_until([&] { return nodes.all_see(1, standing::dead); }, 5000), seed,
                  nodes);
  }
  print_longest();
}

TEST(MembershipSimulation, AfterASplitEverybodyIsAliveForEverybody) {
  for (uint64_t seed = first_seed; seed < first_seed + 100; ++seed) {
    int count = seed % 50 == 0 ? 30 : 3;
    simulated_nodes nodes(count, seed);
    nodes.run(2000);
    nodes.connected = [&](int from, int to) { return (from < count / 3) == (to < count / 3); };
    nodes.run(10'000);
    EXPECT_EQ(nodes.deaths, 2 * (count / 3) * (count - count / 3)) << why(seed, nodes);
    nodes.connected = nullptr;
    expect_within(3000, "a split heals", nodes.run_until([&] { return nodes.all_alive(); }, 5000),
                  seed, nodes);
  }
  print_longest();
}

TEST(MembershipSimulation, ANodeThatWasFrozenFor10SecondsComesBackAndTakesNobodyForDead) {
  for (uint64_t seed = first_seed; seed < first_seed + 100; ++seed) {
    simulated_nodes nodes(3 + seed % 5, seed);
    nodes.run(2000);
    nodes.freeze(1, 10'000);
    nodes.run(9'990);
    EXPECT_TRUE(nodes.all_see(1, standing::dead)) << why(seed, nodes);
    auto deaths = nodes.deaths;
    expect_within(1000, "a frozen node is back",
                  nodes.run_until([&] { return nodes.all_alive(); }, 5000), seed, nodes);
    nodes.run(5000);
    EXPECT_EQ(nodes.deaths, deaths) << why(seed, nodes);
  }
  print_longest();
}

TEST(MembershipSimulation, NobodyDiesWhenTwoNodesDoNotHearEachOther) {
  for (bool both_ways : {false, true}) {
    for (uint64_t seed = first_seed; seed < first_seed + 100; ++seed) {
      simulated_nodes nodes(3 + seed % 3, seed);
      nodes.run(2000);
      nodes.connected = [&](int from, int to) {
        return !(from == 0 && to == 1) && !(both_ways && from == 1 && to == 0);
      };
      nodes.run(30'000);
      EXPECT_EQ(nodes.deaths, 0) << why(seed, nodes);
      EXPECT_FALSE(nodes.at(1).members()[0].reachable) << why(seed, nodes);
      EXPECT_EQ(nodes.at(0).members()[0].reachable, !both_ways) << why(seed, nodes);
    }
  }
}

TEST(MembershipSimulation, ARestartedNodeReplacesItsFormerProcess) {
  for (uint64_t seed = first_seed; seed < first_seed + 100; ++seed) {
    simulated_nodes nodes(5, seed);
    nodes.run(2000);
    nodes.stop(1);
    nodes.restart(1);
    expect_within(500, "a restart",
                  nodes.run_until([&] { return nodes.all_see(1, standing::alive); }, 5000), seed,
                  nodes);
    EXPECT_EQ(nodes.deaths, 4) << why(seed, nodes);
  }
  print_longest();
}

}  // namespace
}  // namespace dunlin::cluster
