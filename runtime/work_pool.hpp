// Threads for what computes too long for a reactor: passwords and TLS handshakes.
//
// A node has one. Its threads have a lower priority than the reactors, so that the clients that are
// connected go before those that want to connect.
//
//   pool.start(2);
//   pool.run(reactor, [x] { x->compute(); }, [x] { x->use(); });   ...   pool.stop();
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "runtime/connect_queue.hpp"
#include "runtime/reactor.hpp"
#include "runtime/waits.hpp"

namespace dunlin::net {

class work_pool {
 public:
  work_pool() = default;
  ~work_pool() { stop(); }
  work_pool(const work_pool&) = delete;
  work_pool& operator=(const work_pool&) = delete;

  // A job of a client that is connecting.
  struct connect_job {
    metrics::wait_cause stage = metrics::wait_cause::password;
    // The pool has worked for this connection before. It finishes those before it begins others.
    bool has_begun = false;
    // From any thread. The job then only has to release what it holds.
    std::function<bool()> has_left = {};
    uint64_t client = 0;  // as in connect_queue
  };

  void start(size_t threads);
  // When the reactors' threads have ended. What still waits is not computed.
  void stop();

  // Calls work() on a thread of the pool, then done() on that reactor's. A pool without threads, as
  // in simulations, calls work() at once.
  //
  // The queue has no limit of its own: each connection has at most one piece of work in it, and
  // does not wait longer than limits.connect_timeout_ms.
  void run(reactor& r, std::function<void()> work, std::function<void()> done,
           std::optional<connect_job> of = std::nullopt);

 private:
  struct job {
    reactor* home;
    std::function<void()> work, done;
    std::optional<connect_job> of;
  };
  job take_next();
  void count(const connect_job& a, int change, uint64_t now_ms);
  void work_on(std::stop_token stopping);

  std::mutex mutex_;  // of the queues and gauges
  std::condition_variable_any wake_;
  std::deque<job> other_jobs_;  // for connected clients and the node itself; they go first
  connect_queue<job> begun_jobs_, first_jobs_;
  size_t waiting_tls_ = 0, waiting_passwords_ = 0;
  metrics::wait_gauge tls_gauge_{metrics::wait_cause::tls};
  metrics::wait_gauge password_gauge_{metrics::wait_cause::password};
  std::vector<std::jthread> threads_;
};

}  // namespace dunlin::net
