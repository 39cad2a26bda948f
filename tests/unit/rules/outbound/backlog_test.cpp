// What an outbound rule does when its backlog on the disk has gaps.
#include "rules/outbound/backlog.hpp"

#include <gtest/gtest.h>

#include "tests/unit/rules/outbound/outbound_world.hpp"

namespace dunlin::rules {
namespace {

using namespace std::chrono_literals;

TEST(Backlog, DamagedEntriesAreCountedAndTheOthersAreSent) {
  outbound_options o;
  o.limits = {
      .messages_max = 4, .bytes_max = 1 << 20, .body_bytes_max = 1 << 20, .mixed_properties = true};
  o.rule.set_acknowledge(proto::Rule::DELIVERED);
  o.window_bytes_max = 200;
  o.rule.set_in_flight_max(1);
  outbound_world w(o);
  for (int i = 0; i < 50; ++i) w.store("c", std::to_string(i));
  for (uint64_t lost : {20, 21, 49}) w.disk.erase(lost);
  for (int i = 0; i < 100; ++i) {
    while (!w.flying.empty()) w.answer(outcome::ok);
    w.advance(5ms);
  }
  EXPECT_EQ(w.sent.size(), 47u);
  EXPECT_EQ(w.answers.size(), 50u);
  EXPECT_EQ(w.answers.at(21), ec::store_failed);
  EXPECT_EQ(w.answers.at(23), ec::none);
  const auto status = w.core.status(w.now);
  EXPECT_EQ(status.damaged, 3u);
  EXPECT_EQ(status.lag, 0u);
  EXPECT_EQ(status.state, "running");
}

}  // namespace
}  // namespace dunlin::rules
