// Devices change nodes while nodes and the database fail, and the history checker (tests/history)
// judges what they have seen.
//
//   SIM_SEEDS=5000 random_history_sim_test                  so many seeds, from 1 or DUNLIN_SEED
//   DUNLIN_SEED=7 SIM_SEEDS=1 SIM_HISTORY=FILE random_...   one run again, which writes its history
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iostream>
#include <vector>

#include "tests/history/check.hpp"
#include "tests/sim/database.hpp"
#include "tests/sim/devices.hpp"
#include "tests/sim/faults.hpp"

namespace dunlin::sim {
namespace {

using kind = faults::kind;

const std::vector<kind> all_faults{kind::kill,    kind::kill,      kind::kill_all, kind::pause,
                                   kind::pause,   kind::partition, kind::stop,     kind::isolate,
                                   kind::isolate, kind::flaky,     kind::flaky,    kind::outage};

class simulation {
 public:
  explicit simulation(uint64_t seed)
      : random_(seed),
        nodes_(random_, reactors(seed), {}, in_database()),
        devices_(nodes_, random_, log_),
        faults_(nodes_, random_, log_, all_faults) {}

  // Returns the history.
  history::events run() {
    nodes_.set_step(20);
    for (const uint64_t end_ms = nodes_.now_ms() + faults_ms; nodes_.now_ms() < end_ms;) {
      if (random_.one_in(150)) faults_.inject();
      if (random_.one_in(2)) devices_.act();
      step(20);
    }
    settle();
    devices_.probe_retained();
    log_.add({.what = history::action::end});
    EXPECT_EQ(nodes_.db().tables().check_accounts(), "");
    return std::move(log_.events);
  }

 private:
  static constexpr uint64_t faults_ms = 20'000;
  // An expulsion, the grace of a will and its delay take 13 s.
  static constexpr uint64_t recovery_ms = 15'000, recovery_max_ms = 90'000;

  static std::vector<size_t> reactors(uint64_t seed) {
    static const std::vector<size_t> all[] = {{1, 1, 1}, {1, 2, 1}, {2, 1}, {1, 1, 1}, {1}};
    return all[seed % std::size(all)];
  }
  static proto::Store in_database() {
    proto::Store s;
    s.set_sessions(proto::Store::POSTGRESQL);
    return s;
  }

  void step(uint64_t ms) {
    nodes_.advance(ms);
    faults_.work();
    devices_.work();
  }

  // Until the faults are long over, and nothing has happened for a while.
  void settle() {
    nodes_.set_step(100);
    const uint64_t begin_ms = nodes_.now_ms();
    const auto calm_ms = [&] {
      return faults_.are_over() ? nodes_.now_ms() - std::max(begin_ms, faults_.calm_since_ms()) : 0;
    };
    const auto is_quiet = [&] {
      return devices_.are_quiet() && nodes_.now_ms() > log_.events.back().ms + 3000;
    };
    while (calm_ms() < recovery_max_ms && (calm_ms() < recovery_ms || !is_quiet())) {
      if (calm_ms() > recovery_ms / 2) devices_.wind_down();
      step(100);
    }
    EXPECT_TRUE(devices_.are_quiet());
    nodes_.set_step(20);
  }

  fakes::seeded_random random_;
  nodes nodes_;
  recorder log_{nodes_};
  devices devices_;
  faults faults_;
};

TEST(RandomHistory, ThePostgresqlModeKeepsItsPromise) {
  const char* given = std::getenv("SIM_SEEDS");
  const uint64_t first = std::getenv("DUNLIN_SEED") ? fakes::seeded_random().seed() : 1;
  history::report all;
  for (int i = 0; i < (given ? std::atoi(given) : 200); ++i) {
    const uint64_t seed = first + i;
    SCOPED_TRACE("DUNLIN_SEED=" + std::to_string(seed));
    const history::events events = simulation(seed).run();
    if (const char* file = std::getenv("SIM_HISTORY")) std::ofstream(file) << to_text(events);
    const history::report r = history::check(events, history::mode::postgresql);
    EXPECT_TRUE(r.passed()) << r.text();
    all.add(r);
  }
  std::cout << all.text();
  for (const char* name : {"deliveries_due", "resumptions", "wills_due", "faults"})
    EXPECT_GT(all.counts[name], 0u) << name;
}

TEST(RandomHistory, ASeedReplaysExactly) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    const std::string once = to_text(simulation(seed).run());
    EXPECT_TRUE(once == to_text(simulation(seed).run())) << "DUNLIN_SEED=" << seed;
  }
}

}  // namespace
}  // namespace dunlin::sim
