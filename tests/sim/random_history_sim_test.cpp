// Devices change nodes while nodes, the network and the database fail, and the history checker
// (tests/history) judges what they have seen.
//
//   SIM_SEEDS=5000 random_history_sim_test                    so many seeds, from 1 or DUNLIN_SEED
//   DUNLIN_SEED=7 SIM_SEEDS=1 SIM_HISTORY=FOLDER random_...   one seed; writes FOLDER/TEST.7
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iostream>
#include <string>

#include "tests/history/check.hpp"
#include "tests/sim/replay.hpp"
#include "tests/sim/simulation.hpp"

namespace dunlin::sim {
namespace {

using history::mode;

uint64_t from_environment(const char* name, uint64_t otherwise) {
  const char* given = std::getenv(name);
  return given ? std::strtoull(given, nullptr, 10) : otherwise;
}

history::events history_of(scenario s, uint64_t seed) {
  const run_result r = run_isolated(seed, [&] { return to_text(simulate(s, seed)); });
  EXPECT_EQ(r.errors, "");
  if (const char* folder = std::getenv("SIM_HISTORY")) {
    const std::string test = testing::UnitTest::GetInstance()->current_test_info()->name();
    std::ofstream(folder + ("/" + test) + "." + std::to_string(seed)) << r.value;
  }
  const auto events = history::parse(r.value);
  EXPECT_TRUE(events.ok()) << events.status();
  return events.value_or(history::events());
}

void check_seeds(scenario s, uint64_t seeds) {
  const uint64_t first = from_environment("DUNLIN_SEED", 1);
  history::report all;
  for (uint64_t seed = first; seed < first + from_environment("SIM_SEEDS", seeds); ++seed) {
    SCOPED_TRACE("DUNLIN_SEED=" + std::to_string(seed));
    const history::report r = history::check(history_of(s, seed), s.mode);
    EXPECT_TRUE(r.passed()) << r.text();
    all.add(r);
  }
  std::cout << all.text();
  for (const char* name : {"deliveries_due", "resumptions", "wills_due"})
    EXPECT_GT(all.counts[name], 0u) << name;
  EXPECT_EQ(all.counts["faults"] == 0, s.faults == schedule::no_faults);
}

TEST(RandomHistory, Postgresql) { check_seeds({mode::postgresql, schedule::overlapping}, 200); }

TEST(RandomHistory, DiskSingleNode) { check_seeds({mode::single_node, schedule::single_node}, 24); }
TEST(RandomHistory, DiskNoFaults) { check_seeds({mode::disk, schedule::no_faults}, 4); }
TEST(RandomHistory, DiskOneFault) { check_seeds({mode::disk, schedule::one_at_a_time}, 24); }
TEST(RandomHistory, DiskOverlapping) { check_seeds({mode::disk, schedule::overlapping}, 12); }

TEST(RandomHistory, MemoryNoFaults) { check_seeds({mode::memory, schedule::no_faults}, 4); }
TEST(RandomHistory, MemoryOneFault) { check_seeds({mode::memory, schedule::one_at_a_time}, 12); }
TEST(RandomHistory, MemoryOverlapping) { check_seeds({mode::memory, schedule::overlapping}, 12); }

TEST(Simulation, NodesThatStoreNothingFailTheCheckOfTheDiskMode) {
  for (const schedule s : {schedule::single_node, schedule::one_at_a_time, schedule::overlapping}) {
    history::report all;
    for (const uint64_t seed : {3, 6, 9})
      all.add(history::check(history_of({mode::memory, s}, seed), mode::disk));
    EXPECT_NE(all.text().find("found lost_message"), std::string::npos) << all.text();
  }
}

}  // namespace
}  // namespace dunlin::sim
