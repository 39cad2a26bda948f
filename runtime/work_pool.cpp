#include "runtime/work_pool.hpp"

#include <sys/resource.h>

#include <utility>

namespace dunlin::net {

void work_pool::start(size_t threads) {
  for (size_t i = 0; i < threads; ++i)
    threads_.emplace_back([this](std::stop_token stopping) { work_on(std::move(stopping)); });
}

void work_pool::stop() {
  for (auto& t : threads_) t.request_stop();
  threads_.clear();  // joins them
  jobs_.clear();
}

void work_pool::run(reactor& r, std::function<void()> work, std::function<void()> done) {
  if (threads_.empty()) {
    work();
    return r.post(std::move(done));
  }
  {
    const std::lock_guard lock(mutex_);
    jobs_.push_back({&r, std::move(work), std::move(done)});
  }
  wake_.notify_one();
}

void work_pool::work_on(std::stop_token stopping) {
  constexpr int nicer = 5;  // about a third of a reactor's share where both want the core
  ::setpriority(PRIO_PROCESS, 0,
                ::getpriority(PRIO_PROCESS, 0) + nicer);  // on Linux: of this thread
  std::unique_lock lock(mutex_);
  while (wake_.wait(lock, stopping, [this] { return !jobs_.empty(); })) {
    if (stopping.stop_requested()) return;
    job j = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    j.work();
    j.home->post(std::move(j.done));
    j = {};  // what it holds may end here, outside of the lock
    lock.lock();
  }
}

}  // namespace dunlin::net
