// Two threads hand work to a reactor that falls asleep whenever it has none: no wake-up may be
// missed. The one unit test with threads, since that is what it is about; a missed wake-up shows as
// a call that does not come back.
#include <gtest/gtest.h>

#include <caf/all.hpp>

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <thread>
#include <utility>

#include "runtime/reactor.hpp"

namespace dunlin::net {
namespace {

constexpr int calls = 20'000;
constexpr std::chrono::seconds missed_after{20};

TEST(ReactorWake, NoneOfTwoThreadsCallsIsMissed) {
  caf::actor_system_config config;
  config.set("scheduler.policy", caf::atom("sharing"));
  caf::actor_system system{config};
  // No timer is armed, so that nothing but a wake-up ends the reactor's sleep.
  // On the heap: the stack that the address sanitizer makes of its own is not aligned for it.
  const auto r = std::make_unique<reactor>(system, 0, [] { return uint64_t{1}; });
  r->start();
  auto caller = [&r](int& answered) {
    for (int i = 0; i < calls; ++i) {
      auto done = std::make_shared<std::promise<void>>();
      auto answer = done->get_future();
      r->post([done] { done->set_value(); });
      if (answer.wait_for(missed_after) != std::future_status::ready) return;
      ++answered;
    }
  };
  int one = 0, two = 0;
  std::thread first([&] { caller(one); }), second([&] { caller(two); });
  first.join();
  second.join();
  r->stop();
  EXPECT_EQ(one, calls);
  EXPECT_EQ(two, calls);
}

struct clock_reader : caf::resumable {
  resume_result resume(caf::execution_unit*, size_t) override {
    seen_ms = reactor::current()->now_ms();
    return done;
  }
  void intrusive_ptr_add_ref_impl() override {}
  void intrusive_ptr_release_impl() override {}

  uint64_t seen_ms = 0;
};

// Otherwise a message's expiry interval grows on its way from one reactor to another.
TEST(ReactorWake, AnActorThatIsWokenDuringATurnSeesTheTimeOfItsSender) {
  caf::actor_system_config config;
  config.set("scheduler.policy", caf::atom("sharing"));
  caf::actor_system system{config};
  uint64_t now_ms = 1;
  clock_reader woken;
  std::function<void()> after_reading;
  const auto r = std::make_unique<reactor>(system, 0, [&] {
    const uint64_t read_ms = now_ms;
    if (after_reading) std::exchange(after_reading, {})();
    return read_ms;
  });
  after_reading = [&] {
    now_ms = 2;
    std::thread([&] { r->exec_later(&woken); }).join();
  };
  r->run_until_idle();
  EXPECT_EQ(woken.seen_ms, 2u);
}

}  // namespace
}  // namespace dunlin::net
