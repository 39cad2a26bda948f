// Linked into a test program, this runs each test with the heap and the random device of
// replay.hpp. The same program, filter and DUNLIN_SEED then take the same course.
#include <gtest/gtest.h>

#include "tests/fakes/random.hpp"
#include "tests/sim/replay.hpp"

namespace dunlin::sim {
namespace {

// GoogleTest's reports stay off that heap, because their sizes depend on the tests' durations.
class replay_listener final : public testing::EmptyTestEventListener {
  void OnTestStart(const testing::TestInfo&) override {
    begin_replay(fakes::seeded_random::pick());
  }
  void OnTestEnd(const testing::TestInfo&) override { end_replay(); }
};

[[maybe_unused]] const bool is_listening = [] {
  testing::UnitTest::GetInstance()->listeners().Append(new replay_listener);
  return true;
}();

}  // namespace
}  // namespace dunlin::sim
