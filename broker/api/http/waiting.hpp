// What a task (task.hpp) can wait for: a callback, another thread, a time, and several tasks.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <tuple>
#include <type_traits>
#include <vector>

#include "broker/api/http/task.hpp"

namespace dunlin::api {

// Shared by the copies of one callback. If none of them is called, the last one abandons the task.
class task_waker {
 public:
  explicit task_waker(task_state& waiting) : waiting_(waiting) {}
  task_waker(const task_waker&) = delete;
  ~task_waker() {
    if (claim()) waiting_.abandon();
  }
  bool claim() { return !is_claimed_.exchange(true); }  // true for the first caller only
  // Called by the callback, and after the function that got it. True for the later of the two.
  bool arrive() { return has_one_arrived_.exchange(true); }
  void wake() { waiting_.run(); }

 private:
  task_state& waiting_;
  std::atomic<bool> is_claimed_{false}, has_one_arrived_{false};
};

// Waits for the first call of a callback, and gives its argument, if it has one. Later calls do
// nothing. The task continues on any thread, but only after `begin` has returned, so that may
// capture by reference.
//
//   const bool is_stored = co_await callback<bool>([&](auto& done) { disk.write({}, done); });
template <class... T>
class [[nodiscard]] callback : public std::suspend_always {
 public:
  using function = std::function<void(T...)>;
  explicit callback(std::function<void(const function&)> begin) : begin_(std::move(begin)) {}

  template <class Caller>
  void await_suspend(std::coroutine_handle<Caller> caller) {
    begin(caller.promise());
  }
  auto await_resume() {
    if constexpr (sizeof...(T) > 0) return std::get<0>(*std::move(value_));
  }

 private:
  void begin(task_state& caller) {
    const auto waker = std::make_shared<task_waker>(caller);
    try {
      begin_([this, waker](T... value) {
        if (!waker->claim()) return;
        value_.emplace(std::move(value)...);
        if (waker->arrive()) waker->wake();
      });
    } catch (...) {
      if (waker->claim()) throw;  // into the task
    }
    if (waker->arrive()) caller.continue_here();
  }

  std::function<void(const function&)> begin_;
  std::optional<std::tuple<T...>> value_;
};

// Continues wherever `post` runs the function that it gets. `post` must not capture the task's
// variables by reference: the task may have ended before it returns.
class [[nodiscard]] hop : public std::suspend_always {
 public:
  using poster = std::function<void(std::function<void()>)>;
  explicit hop(poster post) : post_(std::move(post)) {}

  template <class Caller>
  void await_suspend(std::coroutine_handle<Caller> caller) noexcept {
    std::exchange(post_, nullptr)([waker = std::make_shared<task_waker>(caller.promise())] {
      if (waker->claim()) waker->wake();
    });
  }

 private:
  poster post_;
};

// Continues in a later turn of the reactor, also if the task is already there.
template <class Reactor>
hop on_reactor(Reactor& r) {
  return hop([&r](std::function<void()> f) { r.post(std::move(f)); });
}

class timers {
 public:
  virtual ~timers() = default;
  virtual void after(std::chrono::milliseconds delay, std::function<void()> f) = 0;  // any thread
};

inline hop sleep_for(timers& clock, std::chrono::milliseconds delay) {
  return hop([&clock, delay](std::function<void()> f) { clock.after(delay, std::move(f)); });
}

// When the time is over, it fails with `late` or with node_timeout(). The task then goes on, and
// its result is dropped.
template <class T>
task<T> with_timeout(timers& clock, std::chrono::milliseconds most, task<T> t,
                     std::optional<failure> late = std::nullopt) {
  using outcome = std::optional<result<T>>;
  outcome first = co_await callback<outcome>([&](auto& done) {
    clock.after(most, [done] { done(std::nullopt); });
    start(std::move(t), done);
  });
  if (!first) co_await fail(late ? *std::move(late) : node_timeout());
  if (!*first) co_await fail(std::move(*first).error());
  co_return **std::move(first);
}

// Gives a default value instead of failing.
template <class T>
task<T> or_empty(task<T> t) {
  result<T> outcome = co_await attempt(std::move(t));
  co_return outcome ? *std::move(outcome) : T();
}

// Runs the tasks side by side, and gives their values in the same order. If some fail, it fails as
// the first of them has, but only when all have ended. So they may refer to the caller's variables.
template <class T>
task<std::conditional_t<std::is_void_v<T>, void, std::vector<T>>> when_all(
    std::vector<task<T>> tasks) {
  std::vector<std::optional<result<T>>> results(tasks.size());
  std::atomic<size_t> running = tasks.size();
  if (!tasks.empty())
    co_await callback<>([&](auto& done) {
      for (size_t i = 0; i < tasks.size(); ++i)
        start(std::move(tasks[i]), [&slot = results[i], &running, done](result<T> r) {
          slot.emplace(std::move(r));
          if (--running == 0) done();
        });
    });
  for (std::optional<result<T>>& r : results)
    if (!*r) co_await fail(std::move(*r).error());
  if constexpr (!std::is_void_v<T>) {
    std::vector<T> values;
    values.reserve(results.size());
    for (std::optional<result<T>>& r : results) values.push_back(**std::move(r));
    co_return values;
  }
}

// The same with the task that `make` returns for each element.
//
//   co_await when_all(ids, [&](const std::string& id) { return p.clients->end_session(id); });
template <class Range, class Make>
auto when_all(Range&& all, const Make& make) {
  std::vector<decltype(make(*std::ranges::begin(all)))> tasks;
  tasks.reserve(std::ranges::size(all));
  for (auto&& one : all) tasks.push_back(make(one));
  return when_all(std::move(tasks));
}

}  // namespace dunlin::api
