// The task type, and what a task can wait for.
#include "broker/api/http/task.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <latch>
#include <memory>
#include <numeric>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "broker/api/http/route_table.hpp"
#include "broker/api/http/waiting.hpp"
#include "tests/fakes/fake_provider.hpp"
#include "tests/fakes/log_lines.hpp"

namespace dunlin::api {
namespace {

using namespace std::chrono_literals;
using fakes::run_now;

using journal = std::vector<std::string>;
using int_callback = std::function<void(int)>;

// A local variable that records its destruction.
struct local {
  ~local() { events.push_back("~" + name); }
  journal& events;
  std::string name;
};

template <class T>
int status_of(const result<T>& r) {
  return r ? 200 : r.error().status;
}

// Starts a task, and keeps its result.
template <class T>
class started {
 public:
  explicit started(task<T> t) {
    start(std::move(t), [state = state_](result<T> r) {
      EXPECT_FALSE(state->has_value()) << "a second result";
      state->emplace(std::move(r));
    });
  }
  bool has_ended() const { return state_->has_value(); }
  bool holds_continuation() const { return state_.use_count() > 1; }
  int status() const { return status_of(state_->value()); }
  T value() const { return state_->value().value(); }

 private:
  std::shared_ptr<std::optional<result<T>>> state_ = std::make_shared<std::optional<result<T>>>();
};

// Numbers from 400 on are the status of a failure.
task<int> number(int n) {
  if (n >= 400) co_return error_response(n, "no");
  co_return n;
}
task<> check_number(int n) {
  if (n >= 400) co_await fail(error_response(n, "no"));
}
task<int> number_from(int_callback& kept) {
  const int n = co_await callback<int>([&](auto& done) { kept = done; });
  co_return co_await number(n);
}
task<int> throwing() {
  co_await check_number(0);
  throw std::runtime_error("a bug");
}

// Records whether it has continued after `inner`, and when its variables have ended.
task<int> frame(journal& events, std::string name, task<int> inner) {
  const local variable{events, name};
  const int n = co_await std::move(inner);
  events.push_back(name);
  co_return n;
}

task<int> sum(int a, int b) {
  const int first = co_await number(a);
  co_await check_number(b);
  co_return first + b;
}
task<std::unique_ptr<int>> boxed(int n) { co_return std::make_unique<int>(co_await number(n)); }
task<int> from_result(result<int> r) { co_return r; }
task<int> status_of_attempt(task<int> t) { co_return status_of(co_await attempt(std::move(t))); }

TEST(Task, GivesItsValue) {
  EXPECT_EQ(run_now(sum(1, 2)).value(), 3);
  EXPECT_EQ(*run_now(boxed(7)).value(), 7);
  EXPECT_EQ(run_now(from_result(5)).value(), 5);
  EXPECT_TRUE(run_now(check_number(0)).has_value());
}
TEST(Task, GivesItsFailure) {
  EXPECT_EQ(status_of(run_now(sum(404, 409))), 404);
  EXPECT_EQ(status_of(run_now(sum(1, 409))), 409);
  EXPECT_EQ(status_of(run_now(from_result(error_response(422, "no")))), 422);
  EXPECT_EQ(run_now(boxed(404)).error().body, error_response(404, "no").body);
}
TEST(Task, DoesNotRunUntilItIsStarted) {
  journal events;
  std::ignore = frame(events, "unused", number(1));
  EXPECT_EQ(events, journal{});
  start(frame(events, "used", number(1)));
  EXPECT_EQ(events, (journal{"used", "~used"}));
}
TEST(Task, AFailureEndsItsCallersAndDestroysTheirVariables) {
  journal events;
  EXPECT_EQ(status_of(run_now(frame(events, "outer", frame(events, "inner", number(409))))), 409);
  std::ranges::sort(events);
  EXPECT_EQ(events, (journal{"~inner", "~outer"}));

  events.clear();
  start(frame(events, "detached", number(409)));
  EXPECT_EQ(events, journal{"~detached"});
}

task<int> with_callee(journal& events, int_callback& kept) {
  const local variable{events, "caller"};
  co_return co_await frame(events, "callee", number_from(kept));
}

TEST(Task, AFailureDestroysTheCalleeFirst) {
  journal events;
  int_callback kept;
  const started waiting(with_callee(events, kept));
  kept(409);
  EXPECT_EQ(waiting.status(), 409);
  EXPECT_EQ(events, (journal{"~callee", "~caller"}));
}
TEST(Task, AnAttemptStopsAFailure) {
  journal events;
  const auto attempted = [&](int n) {
    return run_now(frame(events, "outer", status_of_attempt(frame(events, "inner", number(n)))));
  };
  EXPECT_EQ(attempted(409).value(), 409);
  EXPECT_EQ(events, (journal{"~inner", "outer", "~outer"}));
  EXPECT_EQ(attempted(1).value(), 200);
}
TEST(Task, OrEmptyTurnsAFailureIntoTheDefaultValue) {
  EXPECT_EQ(run_now(or_empty(number(7))).value(), 7);
  EXPECT_EQ(run_now(or_empty(number(409))).value(), 0);
}

task<response> response_or_failure(bool fails) {
  if (fails) co_return error_response(404, "no");
  co_return text_response(404, "a value");
}

TEST(Task, OnlyTheTypeTellsAResponseFromAFailure) {
  EXPECT_FALSE(run_now(response_or_failure(true)).has_value());
  EXPECT_EQ(run_now(response_or_failure(false)).value().body, "a value");
}

task<response> throws_after_waiting(int_callback& kept) {
  co_await number_from(kept);
  co_await throwing();
  co_return text_response(200, "not reached");
}

TEST(Task, AnExceptionIs500AndIsLoggedWithThePath) {
  int_callback kept;
  router routes;
  routes.add("GET", "/broken/{id}", right::read,
             [&](const request&) { return throws_after_waiting(kept); });
  const started answer(routes.dispatch({.method = "GET", .path = "/broken/7"}));
  fakes::log_lines logged;
  kept(1);
  const std::string text = logged.end();
  EXPECT_EQ(answer.value().status, 500);
  EXPECT_FALSE(answer.value().body.contains("a bug"));
  for (const char* part : {"api_handler_failed", "/broken/7", "a bug"})
    EXPECT_TRUE(text.contains(part)) << text;
}
TEST(Task, AnExceptionThatNobodyAwaitsIsLogged) {
  journal events;
  fakes::log_lines logged;
  start(frame(events, "outer", throwing()));
  const std::string text = logged.end();
  EXPECT_TRUE(text.contains("api_handler_failed") && text.contains("a bug")) << text;
  EXPECT_EQ(events, journal{"~outer"});
}

[[gnu::noinline]] intptr_t stack_position() {
  return reinterpret_cast<intptr_t>(__builtin_frame_address(0));
}
// Gives by how many bytes the stack has grown.
task<intptr_t> await_often(int rounds, int& total) {
  const intptr_t before = stack_position();
  for (int i = 0; i < rounds; ++i) {
    total += co_await number(1);
    total += co_await callback<int>([](auto& done) { done(1); });
  }
  co_return std::abs(before - stack_position());
}

TEST(Task, WaitsThatEndAtOnceDoNotGrowTheStack) {
  int total = 0;
  EXPECT_LT(run_now(await_often(1'000'000, total)).value(), 4096);
  EXPECT_EQ(total, 2'000'000);
}

task<int> await_callback(std::function<void(const int_callback&)> begin) {
  co_return co_await callback<int>(std::move(begin));
}

TEST(Callback, OnlyTheFirstCallCounts) {
  const auto call_twice = [](const int_callback& done) {
    done(1);
    done(2);
  };
  EXPECT_EQ(run_now(await_callback(call_twice)).value(), 1);

  int_callback kept;
  const started waiting(number_from(kept));
  EXPECT_FALSE(waiting.has_ended());
  call_twice(kept);
  EXPECT_EQ(waiting.value(), 1);
  EXPECT_FALSE(waiting.holds_continuation());
}
TEST(Callback, TheTaskContinuesOnlyAfterBeginHasReturned) {
  journal events;
  const auto begin = [&](const int_callback& done) {
    std::jthread(done, 1).join();
    events.push_back("begun");
  };
  EXPECT_EQ(run_now(frame(events, "task", await_callback(begin))).value(), 1);
  EXPECT_EQ(events, (journal{"begun", "task", "~task"}));
}

task<std::thread::id> thread_after(task<int> t) {
  co_await std::move(t);
  co_return std::this_thread::get_id();
}

TEST(Callback, TheTaskContinuesOnTheThreadOfTheCall) {
  int_callback kept;
  const started waiting(thread_after(number_from(kept)));
  std::jthread caller(kept, 1);
  const std::thread::id id = caller.get_id();
  caller.join();
  EXPECT_EQ(waiting.value(), id);
}
TEST(Callback, CallsThatRaceWithBeginAndEachOtherResumeTheTaskOnce) {
  for (int round = 0; round < 200; ++round) {
    std::vector<std::jthread> callers;
    const started waiting(await_callback([&](const int_callback& done) {
      for (const int n : {1, 2}) callers.emplace_back(done, n);
    }));
    callers.clear();
    EXPECT_TRUE(waiting.value() == 1 || waiting.value() == 2);
  }
}
TEST(Callback, DroppingItsLastCopyDestroysTheTasksWithoutRunningThem) {
  journal events;
  int_callback kept;
  const started waiting(status_of_attempt(with_callee(events, kept)));
  int_callback copy = std::exchange(kept, nullptr);
  EXPECT_EQ(events, journal{});
  copy = nullptr;
  EXPECT_EQ(events, (journal{"~callee", "~caller"}));
  EXPECT_FALSE(waiting.has_ended());
  EXPECT_FALSE(waiting.holds_continuation());
}
TEST(Callback, BeginMayDropIt) {
  journal events;
  const started waiting(frame(events, "task", await_callback([](const int_callback&) {})));
  EXPECT_EQ(events, journal{"~task"});
  EXPECT_FALSE(waiting.has_ended());
  EXPECT_FALSE(waiting.holds_continuation());
}
TEST(Callback, AnExceptionOfBeginFailsTheTaskAndDisablesTheCallback) {
  int_callback kept;
  const started waiting(await_callback([&](const int_callback& done) {
    kept = done;
    throw std::runtime_error("a bug");
  }));
  kept(1);
  EXPECT_EQ(waiting.status(), 500);
}

struct fake_reactor {
  void post(std::function<void()> f) { posted = std::move(f); }
  std::function<void()> posted;
};
task<int> visit_reactor(fake_reactor& reactor) {
  co_await on_reactor(reactor);
  co_return 1;
}
task<int> number_after(timers& clock, std::chrono::milliseconds delay, int n) {
  co_await sleep_for(clock, delay);
  co_return co_await number(n);
}

TEST(Hop, ContinuesOnTheThreadThatRunsThePostedFunction) {
  fake_reactor reactor;
  const started waiting(thread_after(visit_reactor(reactor)));
  EXPECT_FALSE(waiting.has_ended());
  std::jthread worker(reactor.posted);
  const std::thread::id id = worker.get_id();
  worker.join();
  EXPECT_EQ(waiting.value(), id);
}
TEST(Hop, AReactorThatStopsDestroysTheTask) {
  journal events;
  fake_reactor reactor;
  const started waiting(frame(events, "task", visit_reactor(reactor)));
  reactor.posted = nullptr;
  EXPECT_EQ(events, journal{"~task"});
  EXPECT_FALSE(waiting.has_ended());
}
TEST(Hop, SleepingTakesItsTime) {
  fakes::manual_timers clock;
  const started waiting(number_after(clock, 10ms, 1));
  clock.advance(9ms);
  EXPECT_FALSE(waiting.has_ended());
  clock.advance(1ms);
  EXPECT_EQ(waiting.value(), 1);
}

TEST(WithTimeout, AResultInTimeReleasesTheCallerBeforeTheTimerFires) {
  fakes::manual_timers clock;
  int_callback kept;
  const started waiting(with_timeout(clock, 1s, number_from(kept)));
  kept(1);
  kept(2);
  EXPECT_EQ(waiting.value(), 1);
  EXPECT_EQ(clock.pending(), 1u);
  EXPECT_FALSE(waiting.holds_continuation());
  clock.advance(1s);
  EXPECT_EQ(waiting.value(), 1);
}
TEST(WithTimeout, AFailureInTimeIsPassedOn) {
  fakes::manual_timers clock;
  EXPECT_EQ(status_of(run_now(with_timeout(clock, 1s, number(404)))), 404);
  EXPECT_EQ(status_of(run_now(with_timeout(clock, 1s, check_number(409)))), 409);
  EXPECT_TRUE(run_now(with_timeout(clock, 1s, check_number(0))).has_value());
}
TEST(WithTimeout, ALateTaskGoesOnAndItsResultIsDropped) {
  fakes::manual_timers clock;
  journal events;
  int_callback kept;
  const started waiting(
      with_timeout(clock, 1s, frame(events, "late", number_from(kept)), error_response(504, "no")));
  clock.advance(999ms);
  EXPECT_FALSE(waiting.has_ended());
  clock.advance(1ms);
  EXPECT_EQ(waiting.status(), 504);
  EXPECT_FALSE(waiting.holds_continuation());
  EXPECT_EQ(events, journal{});
  kept(1);
  EXPECT_EQ(events, (journal{"late", "~late"}));
  EXPECT_EQ(waiting.status(), 504);
}
TEST(WithTimeout, ATaskWhoseCallbackIsDroppedTimesOut) {
  fakes::manual_timers clock;
  const started waiting(with_timeout(clock, 1s, await_callback([](const int_callback&) {})));
  EXPECT_FALSE(waiting.has_ended());
  clock.advance(1s);
  EXPECT_EQ(waiting.status(), 503);
}
TEST(WithTimeout, TheCallerIsDestroyedWhenBothTimerAndCallbackAreDropped) {
  fakes::manual_timers clock;
  int_callback kept;
  const started waiting(with_timeout(clock, 1s, number_from(kept)));
  clock.clear();
  EXPECT_TRUE(waiting.holds_continuation());
  kept = nullptr;
  EXPECT_FALSE(waiting.holds_continuation());
  EXPECT_FALSE(waiting.has_ended());
}

task<int> total_of(task<std::vector<int>> parts) {
  const std::vector<int> all = co_await std::move(parts);
  co_return std::accumulate(all.begin(), all.end(), 0);
}

TEST(WhenAll, EndsAtOnceIfNothingWaits) {
  EXPECT_EQ(run_now(when_all(std::vector<int>(), number)).value(), std::vector<int>());
  EXPECT_TRUE(run_now(when_all(std::vector<int>(), check_number)).has_value());
  EXPECT_EQ(run_now(when_all(std::vector{1, 2}, number)).value(), (std::vector{1, 2}));
  EXPECT_EQ(status_of(run_now(when_all(std::vector{1, 409}, check_number))), 409);
}
TEST(WhenAll, RunsItsPartsSideBySideAndKeepsTheirOrder) {
  std::vector<int_callback> kept(3);
  const started waiting(when_all(kept, number_from));
  kept[2](30);
  kept[0](10);
  EXPECT_FALSE(waiting.has_ended());
  kept[1](20);
  EXPECT_EQ(waiting.value(), (std::vector{10, 20, 30}));
}
TEST(WhenAll, FailsAsItsFirstFailedPartWhenAllHaveEnded) {
  std::vector<int_callback> kept(3);
  const started waiting(when_all(kept, number_from));
  kept[2](409);
  kept[1](404);
  EXPECT_FALSE(waiting.has_ended());
  kept[0](1);
  EXPECT_EQ(waiting.status(), 404);
}
// The variables of a part may refer to those of the caller.
TEST(WhenAll, AFailedPartIsDestroyedBeforeTheCallerContinues) {
  journal events;
  std::vector<int_callback> kept(1);
  const auto part = [&](int_callback& done) { return frame(events, "part", number_from(done)); };
  start(frame(events, "caller", status_of_attempt(total_of(when_all(kept, part)))));
  kept[0](409);
  EXPECT_EQ(events, (journal{"~part", "caller", "~caller"}));
}
TEST(WhenAll, PartsMayEndOnSeveralThreads) {
  for (int round = 0; round < 100; ++round) {
    std::vector<int_callback> kept(4);
    const started waiting(when_all(kept, number_from));
    std::latch together(4);
    std::vector<std::jthread> threads;
    threads.reserve(4);
    for (int i = 0; i < 4; ++i)
      threads.emplace_back([&, i] {
        together.arrive_and_wait();
        kept[i](i);
      });
    threads.clear();
    EXPECT_EQ(waiting.value(), (std::vector{0, 1, 2, 3}));
  }
}
TEST(WhenAll, ADroppedPartDestroysTheCallerWhenTheOthersHaveEnded) {
  journal events;
  std::vector<int_callback> kept(2);
  const auto part = [&](int_callback& done) { return frame(events, "part", number_from(done)); };
  const started waiting(frame(events, "caller", total_of(when_all(kept, part))));
  kept[0] = nullptr;
  EXPECT_EQ(events, journal{"~part"});
  kept[1](1);
  EXPECT_EQ(events, (journal{"~part", "part", "~part", "~caller"}));
  EXPECT_FALSE(waiting.has_ended());
  EXPECT_FALSE(waiting.holds_continuation());
}

}  // namespace
}  // namespace dunlin::api
