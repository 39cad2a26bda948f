// Default limits, and a backend that is absent, slow, pausing or restarting while more messages
// arrive than a queue's capacity. The backend must get every acknowledged one, in order.
#include <gtest/gtest.h>

#include <string>
#include <tuple>

#include "tests/sim/site.hpp"

namespace dunlin::sim {
namespace {

constexpr uint64_t capacity = 100'000;

// Whether there is a database, and whether the backend is the member of a group.
class Backlog : public testing::TestWithParam<std::tuple<bool, bool>> {
 protected:
  static site with_backend(uint64_t takes_per_s) {
    const auto [has_database, is_shared] = GetParam();
    return {has_database,
            1,
            {},
            {.filter = is_shared ? "$share/g/up/#" : "up/#", .takes_per_s = takes_per_s},
            site::queues::without_cap};
  }
  // Gateways upload so many messages.
  static crowd upload(site& s, uint64_t count) {
    constexpr size_t gateways = 10;
    const crowd all = s.add("gateway", gateways, {.topic = "up/x", .window = 1000});
    s.run(1000);
    for (impatient_client* c : all) c->produce(count / gateways);
    return all;
  }
  static void expect_that_all_arrive(site& s, const crowd& gateways) {
    EXPECT_TRUE(s.run(30'000, [&] {
      return std::ranges::all_of(gateways, &impatient_client::is_done);
    })) << "the publishers wait for a backend that cannot take their messages";
    s.backend->is_paused = false;
    s.backend->set_rate(0);
    if (!s.backend->is_up()) s.backend->leave(0);
    s.expect_recovery();
  }
  // Returns when the gateways have been slowed for a while.
  static void run_until_crowded(site& s, const crowd& gateways) {
    ASSERT_TRUE(s.run(20'000, [&] { return std::cmp_greater(s.backlog(), capacity / 2); }));
    s.run(2000);
    const uint64_t before = acknowledged(gateways);
    s.run(1000);
    EXPECT_LT(acknowledged(gateways) - before, 3 * backend_per_s) << "nobody is slowed";
  }
};
INSTANTIATE_TEST_SUITE_P(, Backlog, testing::Combine(testing::Bool(), testing::Bool()),
                         [](const auto& i) {
                           return std::string(std::get<0>(i.param) ? "Postgresql" : "Disk") +
                                  (std::get<1>(i.param) ? "Group" : "Session");
                         });

TEST_P(Backlog, ASlowBackendLosesNothing) {
  run_repeatably([] {
    site s = with_backend(300);
    expect_that_all_arrive(s, upload(s, 130'000));
  });
}

TEST_P(Backlog, ABackendThatPausesLosesNothing) {
  run_repeatably([] {
    site s = with_backend(backend_per_s);
    const crowd gateways = upload(s, 130'000);
    run_until_crowded(s, gateways);
    s.backend->is_paused = true;
    expect_that_all_arrive(s, gateways);
  });
}

TEST_P(Backlog, ABackendThatLeavesLosesNothingAndStopsNobody) {
  run_repeatably([] {
    site s = with_backend(backend_per_s);
    const crowd gateways = upload(s, 130'000);
    run_until_crowded(s, gateways);
    s.backend->leave(for_ever);
    s.run(3000);
    EXPECT_EQ(acknowledged(gateways), 130'000u);
    expect_that_all_arrive(s, gateways);
  });
}

// A gate would admit only nine tenths of the backend's rate.
TEST_P(Backlog, AReturningBackendSlowsOnlyAFleetThatItCannotKeepUpWith) {
  run_repeatably([] {
    site s = with_backend(backend_per_s);
    const crowd fleet = s.add("sensor", backend_per_s * 95 / 100 / 10, {.topic = "up/x"});
    s.make_backlog(130'000);
    s.sensors = fleet;
    s.run(10'000);
    for (size_t i = 0; i < s.cluster.size(); ++i)
      EXPECT_EQ(
          s.cluster[i].total([](const metrics::counters& c) -> auto& { return c.publishers_held; }),
          0u);

    s.sensors.clear();
    const int64_t before = s.backlog();
    s.uploaders = s.add("gateway", 10, {.topic = "up/x", .window = 1000});
    s.run(8000);
    EXPECT_GT(s.backlog() - before, static_cast<int64_t>(capacity / 4));
    EXPECT_LT(s.backlog() - before, static_cast<int64_t>(capacity * 3 / 4));
    s.backend->set_rate(0);
    s.expect_recovery();
  });
}

}  // namespace
}  // namespace dunlin::sim
