#include "runtime/work_pool.hpp"

#include <pthread.h>
#include <sys/resource.h>

#include <utility>

#include "runtime/turn_clock.hpp"

namespace dunlin::net {

void work_pool::start(size_t threads) {
  for (size_t i = 0; i < threads; ++i)
    threads_.emplace_back([this](std::stop_token stopping) { work_on(std::move(stopping)); });
}

void work_pool::stop() {
  for (auto& t : threads_) t.request_stop();
  threads_.clear();  // joins them
  other_jobs_.clear();
  begun_jobs_ = first_jobs_ = {};
}

void work_pool::run(reactor& r, std::function<void()> work, std::function<void()> done,
                    std::optional<connect_job> of) {
  if (threads_.empty()) {
    work();
    return r.post(std::move(done));
  }
  {
    const std::lock_guard lock(mutex_);
    job j{&r, std::move(work), std::move(done), of};
    if (of) {
      const uint64_t now_ms = monotonic_ns() / 1'000'000;
      (of->has_begun ? begun_jobs_ : first_jobs_).push(std::move(j), now_ms, of->client);
      count(*of, 1, now_ms);
    } else {
      other_jobs_.push_back(std::move(j));
    }
  }
  wake_.notify_one();
}

void work_pool::count(const connect_job& a, int change, uint64_t now_ms) {
  (a.stage == metrics::wait_cause::tls ? waiting_tls_ : waiting_passwords_) += change;
  const bool stands = begun_jobs_.stands(now_ms) || first_jobs_.stands(now_ms);
  tls_gauge_.set(waiting_tls_, stands && waiting_tls_ > 0, now_ms);
  password_gauge_.set(waiting_passwords_, stands && waiting_passwords_ > 0, now_ms);
}

work_pool::job work_pool::take_next() {
  if (!other_jobs_.empty()) {
    job oldest = std::move(other_jobs_.front());
    other_jobs_.pop_front();
    return oldest;
  }
  const uint64_t now_ms = monotonic_ns() / 1'000'000;
  const auto has_left = [](const job& j) { return j.of->has_left(); };
  // The job of a client that has left may still hold its socket.
  const bool first =
      begun_jobs_.empty() || (!first_jobs_.empty() && has_left(first_jobs_.oldest()));
  job next = (first ? first_jobs_ : begun_jobs_).pop(now_ms, has_left).value();
  count(*next.of, -1, now_ms);
  return next;
}

void work_pool::work_on(std::stop_token stopping) {
  ::pthread_setname_np(::pthread_self(), "worker");
  constexpr int nicer = 5;  // about a third of a reactor's share where both want the core
  ::setpriority(PRIO_PROCESS, 0,
                ::getpriority(PRIO_PROCESS, 0) + nicer);  // on Linux: of this thread
  std::unique_lock lock(mutex_);
  while (wake_.wait(lock, stopping, [this] {
    return !other_jobs_.empty() || !begun_jobs_.empty() || !first_jobs_.empty();
  })) {
    if (stopping.stop_requested()) return;
    job j = take_next();
    lock.unlock();
    j.work();
    j.home->post(std::move(j.done));
    j = {};  // what it holds may end here, outside of the lock
    lock.lock();
  }
}

}  // namespace dunlin::net
