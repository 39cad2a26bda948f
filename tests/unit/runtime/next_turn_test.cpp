#include "runtime/next_turn.hpp"

#include <gtest/gtest.h>

#include <caf/all.hpp>

#include <memory>

namespace dunlin {
namespace {

class NextTurn : public testing::Test {
 protected:
  caf::actor_system_config config_;
  caf::actor_system system_{config_};
  // On the heap: the stack that the address sanitizer makes of its own is not aligned for it.
  const std::unique_ptr<net::reactor> reactor_ =
      std::make_unique<net::reactor>(system_, 0, [] { return uint64_t{1}; });
};

TEST_F(NextTurn, CallsOncePerTurnWhenTheCallAsksAgain) {
  int calls = 0;
  std::unique_ptr<next_turn> piece;
  piece = std::make_unique<next_turn>(*reactor_, [&] {
    ++calls;
    piece->ask();
  });
  piece->ask();
  piece->ask();
  for (int turn = 1; turn <= 3; ++turn) {
    EXPECT_TRUE(reactor_->run_turn());
    EXPECT_EQ(calls, turn);
  }
}

TEST_F(NextTurn, DestroyedItDoesNotCall) {
  int calls = 0;
  auto piece = std::make_unique<next_turn>(*reactor_, [&] { ++calls; });
  piece->ask();
  piece.reset();
  reactor_->run_turn();
  EXPECT_EQ(calls, 0);
}

}  // namespace
}  // namespace dunlin
