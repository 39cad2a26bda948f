// These tests matter under the thread sanitizer, which must not report a race.
#include "runtime/told.hpp"

#include <gtest/gtest.h>

#include <atomic>
#include <string>
#include <thread>
#include <utility>

namespace dunlin {
namespace {

// The accesses are relaxed, so that they order nothing for the sanitizer.
void await_step(const std::atomic<int>& step, int wanted) {
  while (step.load(std::memory_order_relaxed) != wanted) std::this_thread::yield();
}

class pauses_in_cleanup : public caf::event_based_actor {
 public:
  pauses_in_cleanup(caf::actor_config& config, std::atomic<int>* step)
      : caf::event_based_actor(config), step_(step) {}

  bool cleanup(caf::error&& why, caf::execution_unit* where) override {
    step_->store(1, std::memory_order_relaxed);
    await_step(*step_, 2);
    const bool result = caf::event_based_actor::cleanup(std::move(why), where);
    step_->store(3, std::memory_order_relaxed);
    return result;
  }

 private:
  std::atomic<int>* step_;
};

TEST(Told, AMessageThatArrivesDuringCleanupIsDeleted) {
  std::atomic<int> step{0};
  caf::actor_system_config config;
  caf::actor_system system(config);
  const auto actor = system.spawn<told<pauses_in_cleanup>>(&step);
  await_step(step, 1);
  const auto content = caf::make_message(1);
  caf::anon_send(actor, content, std::string(100, 'x'));
  step.store(2, std::memory_order_relaxed);
  await_step(step, 3);
  EXPECT_TRUE(content.cvals()->unique());
}

}  // namespace
}  // namespace dunlin
