#include "runtime/work_pool.hpp"

#include <gtest/gtest.h>

#include <caf/all.hpp>

#include <latch>
#include <memory>
#include <string>

namespace dunlin::net {
namespace {

using namespace std::chrono_literals;

// The order in which a busy pool runs three first jobs, a to c, and two later ones, x and y.
std::string order_of_jobs(std::chrono::milliseconds wait, bool first_have_left) {
  caf::actor_system_config config;
  caf::actor_system system(config);
  const auto home = std::make_unique<reactor>(system, 0, [] { return uint64_t{1}; });
  std::string order;
  std::latch queued(1), busy(1), finished(5);
  work_pool pool;
  pool.start(1);
  pool.run(
      *home,
      [&] {
        busy.count_down();
        queued.wait();
      },
      [] {});
  busy.wait();

  for (const char name : {'a', 'b', 'x', 'c', 'y'}) {
    const work_pool::connect_job stage{.has_begun = name >= 'x',
                                       .has_left = [=] { return first_have_left && name < 'x'; }};
    pool.run(
        *home,
        [&, name] {
          order += name;
          finished.count_down();
        },
        [] {}, stage);
  }
  std::this_thread::sleep_for(wait);
  queued.count_down();
  finished.wait();
  return order;
}

TEST(work_pool, finishes_connections_before_it_begins_others) {
  EXPECT_EQ(order_of_jobs(0ms, false), "xyabc");
}

TEST(work_pool, serves_the_newest_connection_in_a_backlog) {
  EXPECT_EQ(order_of_jobs(1100ms, false), "yxcba");
}

TEST(work_pool, does_not_keep_jobs_whose_clients_have_left) {
  EXPECT_EQ(order_of_jobs(0ms, true), "abcxy");
}

}  // namespace
}  // namespace dunlin::net
