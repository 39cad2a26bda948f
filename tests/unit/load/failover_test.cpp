#include "load/failover.hpp"

#include <gtest/gtest.h>

#include "load/clock.hpp"
#include "load/report.hpp"

namespace dunlin::load {
namespace {

TEST(Failover, OverlappingOutagesOfAllWorkersCountAsOne) {
  failover_log first, second;
  first.outages = {{10 * second_ns, 13 * second_ns}, {30 * second_ns, 34 * second_ns}};
  second.outages = {{12 * second_ns, 15 * second_ns}, {11 * second_ns, 12 * second_ns}};
  const failover_figures figures = summarize({&first, &second});
  EXPECT_EQ(figures.resumed, 4u);
  EXPECT_DOUBLE_EQ(figures.longest_outage_s, 5);
}

TEST(Failover, EachWillIsJudgedByItsConnection) {
  failover_log clients, watcher;
  clients.abandoned = {{1, 1}, {2, 1}};
  clients.open_at_end = {{3, 2}, {4, 1}};
  watcher.wills = {{{1, 1}, 3}, {{3, 1}, 1}, {{4, 1}, 1}};
  const failover_figures figures = summarize({&clients, &watcher});
  EXPECT_EQ(figures.abandoned, 2u);
  EXPECT_EQ(figures.wills_missing, 1u);
  EXPECT_EQ(figures.wills_duplicated, 2u);
  EXPECT_EQ(figures.wills_of_returned, 1u);
  EXPECT_EQ(figures.wills_of_connected, 1u);
}

TEST(Failover, EachViolationHasItsExitCode) {
  const auto code = [](const failover_figures& figures) {
    outcome r;
    r.failover = figures;
    return judge(options{}, r);
  };
  EXPECT_EQ(code({.resumed = 9, .wills_of_returned = 9}), ok);
  EXPECT_EQ(code({.not_resumed = 1}), failed);
  EXPECT_EQ(code({.sessions_lost = 1}), loss);
  EXPECT_EQ(code({.wills_missing = 1}), loss);
  EXPECT_EQ(code({.wills_duplicated = 1}), duplicate);
  EXPECT_EQ(code({.wills_of_connected = 1}), duplicate);
}

}  // namespace
}  // namespace dunlin::load
