// The coroutine type of the control path: the API, the product's actions, and what they ask of the
// node. waiting.hpp has what a task can wait for.
//
//   task<Client> show_client(provider& p, request r) {
//     const session_facts s = co_await p.clients->find(r.parameters.at("id"));
//     if (!s.found) co_return error_response(404, "there is no such client");
//     ...
//   }
//
// A task begins when it is awaited, or passed to start(). It ends with its value or with a
// `failure`. A failure also ends the task that awaits it, unless that one uses attempt(). A task
// continues on the thread that has ended its wait, so it must not block or hold a lock across one.
//
// A coroutine is a named function, never a lambda, and takes its parameters by value: after a
// timeout it outlives its caller. Only what lives as long as the node is passed by reference.
#pragma once

#include <concepts>
#include <coroutine>
#include <expected>
#include <memory>
#include <optional>
#include <utility>

#include "broker/api/http/message.hpp"

namespace dunlin::api {

template <class T = void>
using result = std::expected<T, failure>;

// The part of a coroutine's state that does not depend on its value.
class task_state {
 public:
  std::suspend_always initial_suspend() noexcept { return {}; }
  auto final_suspend() noexcept {
    struct awaiter : std::suspend_always {
      task_state& ended;
      void await_suspend(std::coroutine_handle<>) noexcept { ended.return_to_caller(); }
    };
    return awaiter{{}, *this};
  }
  void unhandled_exception() noexcept;
  void set_failure(failure&& f);

  // Runs the coroutine on this thread, with those that it calls or returns to, until one waits.
  void run();
  // Destroys it and all that wait for it, without running any of them.
  void abandon();

  // These are for await_suspend(), and take effect when that has returned.
  void continue_here();
  void call_from(task_state& caller, bool is_attempt);
  void return_to_caller();

  std::coroutine_handle<> coroutine;
  std::unique_ptr<failure> failed;

 private:
  task_state* caller_ = nullptr;  // null: nobody waits, and it destroys itself
  bool is_attempt_ = false;
};

template <class T>
struct task_value : task_state {
  void return_value(T v) { value.emplace(std::move(v)); }
  void return_value(std::same_as<failure> auto f) { set_failure(std::move(f)); }
  void return_value(std::same_as<result<T>> auto r) {
    if (r) return return_value(*std::move(r));
    set_failure(std::move(r).error());
  }
  T take() { return *std::move(value); }
  std::optional<T> value;
};
template <>
struct task_value<void> : task_state {
  void return_void() {}
  void take() {}
};

template <class T = void>
class [[nodiscard]] task {
 public:
  struct promise_type : task_value<T> {
    task get_return_object() {
      this->coroutine = std::coroutine_handle<promise_type>::from_promise(*this);
      return task(*this);
    }
  };

  task(task&& other) noexcept : state_(std::exchange(other.state_, nullptr)) {}
  task& operator=(task&&) = delete;
  ~task() {
    if (state_) state_->coroutine.destroy();
  }

  bool await_ready() const noexcept { return false; }
  template <class Caller>
  void await_suspend(std::coroutine_handle<Caller> caller) noexcept {
    state_->call_from(caller.promise(), /*is_attempt=*/false);
  }
  T await_resume() { return state_->take(); }

  // For start(): the coroutine then owns itself.
  void run_detached() && { std::exchange(state_, nullptr)->run(); }

 private:
  template <class>
  friend class attempt;
  explicit task(promise_type& state) : state_(&state) {}

  promise_type* state_;
};

// Gives the failure to the caller:  const result<Shares> all = co_await attempt(find_shares(p));
template <class T>
class [[nodiscard]] attempt : public std::suspend_always {
 public:
  explicit attempt(task<T> t) : task_(std::move(t)) {}

  template <class Caller>
  void await_suspend(std::coroutine_handle<Caller> caller) noexcept {
    task_.state_->call_from(caller.promise(), /*is_attempt=*/true);
  }
  result<T> await_resume() {
    if (task_.state_->failed) return std::unexpected(std::move(*task_.state_->failed));
    if constexpr (std::is_void_v<T>)
      return {};
    else
      return task_.state_->take();
  }

 private:
  task<T> task_;
};

// A task without a value cannot `co_return` a failure. It uses:  co_await fail(node_timeout());
class [[nodiscard]] fail : public std::suspend_always {
 public:
  explicit fail(failure f) : failure_(std::move(f)) {}

  template <class Caller>
  void await_suspend(std::coroutine_handle<Caller> caller) noexcept {
    caller.promise().set_failure(std::move(failure_));
    caller.promise().return_to_caller();
  }

 private:
  failure failure_;
};

template <class T, class Done>
task<> await_and_call(task<T> t, Done done) {
  result<T> outcome = co_await attempt(std::move(t));  // destroys the task before `done` runs
  done(std::move(outcome));
}

// Runs the task until it first waits. `done` gets its result<T>, on any thread. If something that
// the task waits for drops its callback, `done` is destroyed instead.
template <class T, class Done>
void start(task<T> t, Done done) {
  await_and_call(std::move(t), std::move(done)).run_detached();
}
// The same when nobody needs the result.
template <class T>
void start(task<T> t) {
  std::move(t).run_detached();
}

}  // namespace dunlin::api
