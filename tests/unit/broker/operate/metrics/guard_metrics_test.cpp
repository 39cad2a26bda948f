#include "broker/operate/metrics/guard_metrics.hpp"

#include <gtest/gtest.h>

#include <caf/all.hpp>

#include <memory>

namespace dunlin {
namespace {

TEST(StalledReactors, AreNamedOnceTheyHaveStoodStillForSeconds) {
  caf::actor_system_config config;
  caf::actor_system system(config);
  uint64_t now = 1000;
  const auto clock = [&] { return now; };
  const auto first = std::make_unique<net::reactor>(system, 0, clock);
  const auto second = std::make_unique<net::reactor>(system, 1, clock);
  guard::node_guard g;
  reactor_watch::all watches;
  for (auto* r : {first.get(), second.get()})
    watches.push_back(std::make_unique<reactor_watch>(*r, g, watches));
  EXPECT_TRUE(stalled_reactors(watches, now + 60'000).empty()) << "they have not started yet";
  for (const auto& w : watches) w->start();
  const auto run_first = [&](uint64_t ms) {  // the second one stands still
    for (const uint64_t end = now + ms; now < end; now += 100) first->run_until_idle();
  };
  run_first(4000);
  EXPECT_TRUE(stalled_reactors(watches, now).empty());
  run_first(4000);
  const auto stalled = stalled_reactors(watches, now);
  ASSERT_EQ(stalled.size(), 1u);
  EXPECT_TRUE(stalled[0].starts_with("reactor 1 has been stalled for 7 s")) << stalled[0];
  for (const auto& w : watches) w->stop();
}

}  // namespace
}  // namespace dunlin
