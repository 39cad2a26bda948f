#include "runtime/reactor.hpp"

#include <pthread.h>

#include <algorithm>

namespace dunlin::net {
namespace {

constexpr size_t timers_per_turn = 4;
constexpr size_t messages_per_resume = 64;
constexpr int actor_rounds_max = 4;

}  // namespace

thread_local reactor* reactor::current_ = nullptr;

reactor::reactor(caf::actor_system& system, uint32_t index, turn_clock::source now)
    : caf::execution_unit(&system),
      index_(index),
      clock_(std::move(now)),
      timers_(now_ms()),
      inbox_(sockets_) {}

reactor::~reactor() {
  stop();
  drop_actors();
  if (current_ == this) current_ = nullptr;  // after run_turn()
}

void reactor::start() {
  thread_ = std::jthread([this](std::stop_token stopping) { run(std::move(stopping)); });
}

void reactor::stop() {
  if (!thread_.joinable()) return;
  thread_.request_stop();
  inbox_.wake();
  thread_.join();
}

void reactor::drop_actors() {
  owned_.clear();
  outboxes_.flush();
  inbox_.take(actors_);
  for (auto* queue : {&actors_.ready, &actors_.bulk}) {
    while (!queue->empty()) {
      caf::intrusive_ptr_release(queue->front());
      queue->pop_front();
    }
  }
}

void reactor::run(std::stop_token stopping) {
  ::pthread_setname_np(::pthread_self(), ("reactor-" + std::to_string(index_)).c_str());
  while (!stopping.stop_requested()) {
    meter_.begin();
    turn(true);
    meter_.end(now_ms(), counters_);
  }
  current_ = nullptr;
}

void reactor::run_until_idle() {
  while (run_turn()) {
  }
  current_ = nullptr;
}

bool reactor::turn(bool may_wait) {
  current_ = this;
  bool worked = !timers_.advance(clock_.update(), timers_per_turn);
  if (outboxes_.flush()) worked = true;  // of the timers, before this thread may wait
  if (!to_read_.empty()) {
    to_read_.call_all([](connection_base& c) { c.read_now(); });
    worked = true;
  }
  if (may_wait && !worked && !has_more())
    wait_for_sockets();
  else
    sockets_.wait(0);
  if (sockets_.dispatch()) worked = true;
  if (inbox_.take(actors_)) {
    // The sender's turn may have begun after this one, and its times must not be in the future.
    clock_.update();
    worked = true;
  }
  if (outboxes_.flush()) worked = true;
  // A PUBLISH goes from a session to a shard and on to a session: all within one turn.
  for (int round = 0; round < actor_rounds_max && run_actors(actors_.ready, actors_.ready.size());
       ++round)
    worked = true;
  if (run_actors(actors_.bulk, std::min(actors_.bulk.size(), bulk_per_turn))) worked = true;
  to_flush_.call_all([](connection_base& c) { c.flush_now(); });
  if (outboxes_.flush()) worked = true;
  return worked || has_more();
}

// Whether the next turn has work, whatever the sockets and other threads bring.
bool reactor::has_more() const {
  return !actors_.empty() || !to_flush_.empty() || !to_read_.empty();
}

void reactor::wait_for_sockets() {
  int timeout_ms = -1;
  if (timers_.armed() > 0) {
    const uint64_t until_ms = timers_.idle_until_ms();
    timeout_ms = static_cast<int>(until_ms - std::min(until_ms, clock_.update()));
  }
  meter_.wait([&] { sockets_.wait(inbox_.begin_sleep() ? timeout_ms : 0); });
  inbox_.end_sleep();
  clock_.update();
}

void reactor::exec_later(caf::resumable* p) {
  reactor* const here = current_;
  const ready_actor a{p, here && here->in_bulk_};
  if (here == this)
    actors_.add(a);
  else if (here)
    here->outboxes_.add(index_, inbox_, a);
  else
    inbox_.add({&a, 1});
}

bool reactor::run_actors(std::deque<caf::resumable*>& queue, size_t max) {
  for (size_t i = 0; i < max; ++i) {
    caf::resumable* p = queue.front();
    queue.pop_front();
    if (p->resume(this, messages_per_resume) == caf::resumable::resume_later)
      queue.push_back(p);
    else
      caf::intrusive_ptr_release(p);
  }
  outboxes_.flush();
  return max > 0;
}

}  // namespace dunlin::net
