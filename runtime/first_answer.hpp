// Gives a callback a timeout.
//
//   ask(first_answer<std::optional<facts>>(system, 2s, std::move(done), std::nullopt));
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <utility>

#include "runtime/run_after.hpp"

namespace dunlin {

// Calls `done` with the first answer, or with `otherwise` when the time is over, and then destroys
// it: somebody may wait for a completion_guard in `done`, and the timer lives until it is due.
template <class Answer>
std::function<void(Answer)> first_answer(caf::actor_system& system, std::chrono::milliseconds most,
                                         std::function<void(Answer)> done, Answer otherwise) {
  struct state {
    std::function<void(Answer)> done;
    std::atomic<bool> is_answered{false};
  };
  const auto s = std::make_shared<state>();
  s->done = std::move(done);
  const auto answer = [s](Answer a) {
    if (!s->is_answered.exchange(true)) std::exchange(s->done, nullptr)(std::move(a));
  };
  run_after(system, most, [answer, otherwise = std::move(otherwise)] { answer(otherwise); });
  return answer;
}

}  // namespace dunlin
