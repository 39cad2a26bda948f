// The base of an actor that always runs on the same reactor: its state needs no lock, and a message
// from an actor of that reactor wakes no thread.
//
// Sessions, shards, registries and the ingress are pinned actors.
//
//   class shard : public pinned<shard_actor::base> { ... };
//   auto s = spawn_pinned<shard>(system, reactor, arguments...);
#pragma once

#include <caf/all.hpp>

#include <utility>

#include "runtime/reactor.hpp"
#include "runtime/told.hpp"

namespace dunlin {

template <class Base>
class pinned : public told<Base> {
 public:
  template <class... A>
  explicit pinned(caf::actor_config& c, A&&... a)
      : told<Base>(c, std::forward<A>(a)...), home_(*static_cast<net::reactor*>(c.host)) {}

  net::reactor& home() const { return home_; }

  // CAF runs an actor on the execution unit that it is given here.
  void enqueue(caf::mailbox_element_ptr p, caf::execution_unit* where) override {
    if (!where) {  // CAF's clock, for example; see told::enqueue
      DUNLIN_TSAN_ACQUIRE(this);
    }
    told<Base>::enqueue(std::move(p), &home_);
  }
  void enqueue(caf::strong_actor_ptr from, caf::message_id id, caf::message m,
               caf::execution_unit*) override {
    told<Base>::enqueue(std::move(from), id, std::move(m), &home_);
  }
  void launch(caf::execution_unit*, bool lazy, bool hide) override {
    told<Base>::launch(&home_, lazy, hide);
  }
  caf::resumable::resume_result resume(caf::execution_unit* where, size_t max) override {
    auto result = told<Base>::resume(where, max);
    handled();
    DUNLIN_TSAN_RELEASE(this);
    return result;
  }

 protected:
  // Called when the actor has handled the messages that the reactor ran it for.
  virtual void handled() {}

 private:
  net::reactor& home_;
};

// Spawns a pinned actor class on a reactor.
template <class Actor, class... A>
auto spawn_pinned(caf::actor_system& system, net::reactor& r, A&&... a) {
  caf::actor_config c{&r};
  return system.spawn_class<Actor, caf::no_spawn_options>(c, std::forward<A>(a)...);
}

}  // namespace dunlin
