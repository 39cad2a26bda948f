#include "broker/api/http/task.hpp"

#include <exception>

#include "base/log.hpp"

namespace dunlin::api {
namespace {

// Where the innermost run() of this thread finds the next coroutine. Compilers turn a handle that
// await_suspend() returns into a tail call only when they optimize, so a long loop over tasks that
// end at once could overflow the stack.
thread_local task_state** next_to_run = nullptr;

}  // namespace

void task_state::run() {
  task_state* next = this;
  task_state** const outer = std::exchange(next_to_run, &next);
  while (next) std::exchange(next, nullptr)->coroutine.resume();
  next_to_run = outer;
}

void task_state::continue_here() { *next_to_run = this; }

void task_state::call_from(task_state& caller, bool is_attempt) {
  caller_ = &caller;
  is_attempt_ = is_attempt;
  continue_here();
}

// A caller's frame owns the task that it awaits, so the frames that a failure passes end with it.
void task_state::return_to_caller() {
  task_state* ended = this;
  for (; ended->failed && !ended->is_attempt_ && ended->caller_; ended = ended->caller_)
    ended->caller_->failed = std::move(ended->failed);
  if (ended->caller_) return ended->caller_->continue_here();
  if (ended->failed && !ended->failed->exception.empty())
    log::error("api_handler_failed", {{"path", ""}, {"error", ended->failed->exception}});
  ended->coroutine.destroy();
}

void task_state::abandon() {
  task_state* first = this;
  while (first->caller_) first = first->caller_;
  first->coroutine.destroy();
}

void task_state::set_failure(failure&& f) { failed = std::make_unique<failure>(std::move(f)); }

void task_state::unhandled_exception() noexcept {
  set_failure(error_response(500, "the request failed with an internal error"));
  try {
    throw;
  } catch (const std::exception& e) {
    failed->exception = e.what();
  }
}

}  // namespace dunlin::api
