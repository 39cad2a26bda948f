// Group commit: a thread that handles everything that has arrived since its last run in one go.
// While it writes one group to the disk, the next group collects, so that many writes share one
// fsync.
//
// Used by every store of the node for work that may block on the disk. Items keep their order.
//
//   storage::group_commit<std::string> writer("lines", [&](std::vector<std::string>& lines) {
//     for (const auto& line : lines) file << line;
//     sync(file);
//     return storage::group_commit<std::string>::no_wake;
//   });
//   writer.push("first");        // handled as soon as the thread is free
//   writer.push_lazy("second");  // handled with the next push, or after lazy_delay
//   writer.push_paced("third");  // handled with the next push, or when base/batch_pacer.hpp allows
//
// The destructor handles the items that are left and waits for the thread. When the handler itself
// destroys the object (an item held the last reference to it), the destructor does not wait.
#pragma once

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "base/batch_pacer.hpp"
#include "base/wall_clock.hpp"

namespace dunlin::storage {

template <class Item>
class group_commit {
 public:
  using clock = std::chrono::steady_clock;
  static constexpr clock::time_point no_wake = clock::time_point::max();
  static constexpr std::chrono::milliseconds lazy_delay{100};

  // Gets the items, in order, and returns the time of its next call; no_wake: when an item arrives.
  // There are no items when that time has come before the next push.
  using handler = std::function<clock::time_point(std::vector<Item>&)>;

  // `name` is the name of the thread: a literal of at most 15 characters.
  group_commit(const char* name, handler handle, uint64_t batch_interval_ms = 0)
      : shared_(std::make_shared<shared>()) {
    shared_->handle = std::move(handle);
    shared_->batch_interval_ms = batch_interval_ms;
    thread_ = std::thread([name, s = shared_] {
      ::pthread_setname_np(::pthread_self(), name);
      run(*s);
    });
  }
  explicit group_commit(handler handle, uint64_t batch_interval_ms = 0)
      : group_commit("store", std::move(handle), batch_interval_ms) {}
  group_commit(const group_commit&) = delete;
  group_commit& operator=(const group_commit&) = delete;
  ~group_commit() {
    {
      std::lock_guard lock(shared_->mutex);
      shared_->stop = true;
    }
    shared_->changed.notify_one();
    if (thread_.get_id() == std::this_thread::get_id()) {
      thread_.detach();
    } else {
      thread_.join();
    }
  }

  void push(Item item) { add(std::move(item), priority::urgent); }
  void push_paced(Item item) { add(std::move(item), priority::paced); }
  void push_lazy(Item item) { add(std::move(item), priority::lazy); }

 private:
  enum class priority : uint8_t { urgent, paced, lazy };
  static constexpr clock::time_point at_once = clock::time_point::min();

  struct shared {
    std::mutex mutex;
    std::condition_variable changed;
    std::vector<Item> items;
    bool urgent = false, stop = false;
    clock::time_point due = no_wake;   // of the items
    clock::time_point wake = no_wake;  // of the handler
    size_t paced_items = 0;
    uint64_t batch_interval_ms = 0;
    batch_pacer pacer;
    handler handle;
  };

  static uint64_t wall_ms() { return static_cast<uint64_t>(wall_clock_ms()); }

  // When the item that was just added is due. no_wake: with an earlier item.
  static clock::time_point due_of(shared& s, priority p) {
    if (s.urgent) return at_once;
    if (p == priority::lazy) return s.items.size() == 1 ? clock::now() + lazy_delay : no_wake;
    if (s.paced_items > 1) return no_wake;
    const uint64_t wait_ms = s.pacer.wait_ms({}, wall_ms(), s.batch_interval_ms);
    return wait_ms == 0 ? at_once : clock::now() + std::chrono::milliseconds(wait_ms);
  }

  void add(Item item, priority p) {
    shared& s = *shared_;
    {
      std::lock_guard lock(s.mutex);
      s.items.push_back(std::move(item));
      if (p == priority::paced) ++s.paced_items;
      if (p == priority::urgent || s.paced_items >= batch_pacer::full_messages) s.urgent = true;
      const clock::time_point due = due_of(s, p);
      if (due >= s.due) return;
      s.due = due;
    }
    s.changed.notify_one();
  }

  static void wait(shared& s, std::unique_lock<std::mutex>& lock) {
    while (s.due != at_once && !s.stop) {
      auto due = std::min(s.wake, s.due);
      if (due == no_wake) {
        s.changed.wait(lock);
      } else if (s.changed.wait_until(lock, due) == std::cv_status::timeout) {
        return;
      }
    }
  }

  static void run(shared& s) {
    std::vector<Item> taken;
    while (true) {
      bool last;
      {
        std::unique_lock lock(s.mutex);
        wait(s, lock);
        taken.clear();
        taken.swap(s.items);
        if (const size_t paced = std::exchange(s.paced_items, 0))
          s.pacer.try_start({.requests = paced, .is_urgent = s.urgent}, wall_ms(),
                            s.batch_interval_ms);
        s.urgent = false;
        s.due = no_wake;
        last = s.stop;
      }
      auto wake = s.handle(taken);
      // Now, not after the next wait: an item may hold the last reference to an actor.
      taken.clear();
      std::lock_guard lock(s.mutex);
      s.wake = wake;
      if (last && s.items.empty()) break;
    }
  }

  std::shared_ptr<shared> shared_;
  std::thread thread_;
};

}  // namespace dunlin::storage
