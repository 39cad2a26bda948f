// Runs a function on a thread of the actor system after a delay.
#pragma once

#include <caf/all.hpp>
#include <chrono>
#include <functional>
#include <utility>

#include "runtime/local_message.hpp"
#include "runtime/spawn_function.hpp"

namespace dunlin {
struct time_is_over {};
}  // namespace dunlin

DUNLIN_LOCAL_MESSAGE(dunlin::time_is_over)

namespace dunlin {

inline void run_after(caf::actor_system& system, std::chrono::milliseconds t,
                      std::function<void()> f) {
  spawn_function(system, [t, f = std::move(f)](function_actor* self) -> caf::behavior {
    self->delayed_send(self, t, time_is_over{});
    return {[self, f](const time_is_over&) {
      f();
      self->quit();
    }};
  });
}

}  // namespace dunlin
