#include "broker/core/flow_state.hpp"

#include <gtest/gtest.h>

namespace dunlin::core {
namespace {

using state = flow_state;

TEST(FlowStateTest, Transitions) {
  const struct {
    state from;
    flow_facts facts;
    state to;
  } all[] = {
      {state::free, {}, state::free},
      {state::free, {.output_is_full = true}, state::blocking},
      {state::free, {.is_long = true}, state::paced},
      {state::free, {.is_long = true, .has_local_queue = false}, state::blocking},
      {state::blocking, {.is_short = true}, state::blocking},
      {state::blocking, {.is_short = true, .output_is_low = true}, state::free},
      {state::blocking, {.is_long = true}, state::paced},
      {state::paced, {.output_is_low = true}, state::paced},
      {state::paced, {.is_too_slow = true}, state::paced},
      {state::paced, {.is_short = true}, state::blocking},
      {state::paced, {.is_short = true, .has_waiters = true}, state::paced_short},
      {state::paced_short, {}, state::paced},
      {state::paced_short, {.is_short = true, .output_is_low = true}, state::free},
      {state::paced_offline, {}, state::paced},
      {state::paced_offline, {.is_short = true}, state::free},
      {state::slow, {.is_long = true, .is_too_slow = true}, state::slow},
      {state::slow, {.is_long = true}, state::paced},
      {state::slow, {.is_short = true}, state::slow},
      {state::slow, {.is_short = true, .output_is_low = true}, state::free},
  };
  for (const auto& row : all)
    EXPECT_EQ(next_flow_state(row.from, row.facts), row.to) << "row " << &row - all;
}

}  // namespace
}  // namespace dunlin::core
