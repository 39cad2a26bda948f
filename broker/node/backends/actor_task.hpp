// Runs a task in a new actor, so that it can send requests to the actors of rules.
//
//   co_await run_in_actor(system, [&](function_actor* self) { return ask_rule(self, rule); });
#pragma once

#include <type_traits>

#include "broker/api/http/waiting.hpp"
#include "runtime/spawn_function.hpp"

namespace dunlin {

// The task that `make` returns may use `self` until it waits for anything but a response to `self`.
template <caf::spawn_options Options = caf::no_spawn_options, class Make>
std::invoke_result_t<Make, function_actor*> run_in_actor(caf::actor_system& system, Make make) {
  using outcome = api::result<decltype(make(nullptr).await_resume())>;
  co_return co_await api::callback<outcome>([&](auto& done) {
    spawn_function<Options>(system,
                            [&make, done](function_actor* self) { api::start(make(self), done); });
  });
}

}  // namespace dunlin
