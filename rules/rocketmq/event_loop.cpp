#include "rules/rocketmq/event_loop.hpp"

#include <pthread.h>

#include <chrono>
#include <utility>

namespace dunlin::rules {

rocketmq_event_loop::rocketmq_event_loop() {
  wake_.handle = [this](bool) { run_posted(); };
  tick_event_.handle = [this](bool ok) {
    if (!ok || closing_) return;
    tick_();
    set_tick();
  };
  thread_ = std::thread([this] { run(); });
}

bool rocketmq_event_loop::post(std::function<void()>&& f) {
  const std::lock_guard lock(mutex_);
  if (closed_) return false;
  enqueue(std::move(f));
  return true;
}

void rocketmq_event_loop::enqueue(std::function<void()>&& f) {
  posted_.push_back(std::move(f));
  if (wake_pending_) return;
  wake_pending_ = true;
  wake_alarm_.Set(&queue_, gpr_time_0(GPR_CLOCK_REALTIME), &wake_);
}

void rocketmq_event_loop::close(std::function<void()> last) {
  {
    const std::lock_guard lock(mutex_);
    if (!closed_)
      enqueue([this, last = std::move(last)] {
        closing_ = true;
        tick_alarm_.Cancel();
        for (auto* call : calls_) call->TryCancel();
        if (last) last();
      });
    closed_ = true;
  }
  if (thread_.joinable()) thread_.join();
}

void rocketmq_event_loop::start_ticking(std::function<void()> tick) {
  if (tick_ || closing_) return;
  tick_ = std::move(tick);
  set_tick();
}

void rocketmq_event_loop::set_tick() {
  tick_alarm_.Set(&queue_, std::chrono::system_clock::now() + std::chrono::seconds(1),
                  &tick_event_);
}

void rocketmq_event_loop::run() {
  ::pthread_setname_np(::pthread_self(), "rocketmq-grpc");
  void* tag = nullptr;
  bool ok = false;
  bool ended = false;
  while (queue_.Next(&tag, &ok)) {
    static_cast<rocketmq_event*>(tag)->fire(ok);
    // After Shutdown no operation may be started, and a cancelled stream still starts its last one:
    // wait for all calls.
    if (closing_ && calls_.empty() && !ended) {
      ended = true;
      queue_.Shutdown();
    }
  }
}

void rocketmq_event_loop::run_posted() {
  std::vector<std::function<void()>> all;
  {
    const std::lock_guard lock(mutex_);
    wake_pending_ = false;
    all.swap(posted_);
  }
  for (auto& f : all) f();
}

}  // namespace dunlin::rules
