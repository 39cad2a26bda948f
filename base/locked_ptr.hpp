// A shared pointer that one thread replaces while others copy it.
//
// It stands in for std::atomic<std::shared_ptr>, whose load() in libstdc++ unlocks with relaxed
// ordering and so races with the next store.
#pragma once

#include <memory>
#include <mutex>
#include <utility>

namespace dunlin {

template <class T>
class locked_ptr {
 public:
  locked_ptr() = default;
  explicit locked_ptr(std::shared_ptr<T> value) : value_(std::move(value)) {}

  std::shared_ptr<T> load() const {
    const std::lock_guard lock(mutex_);
    return value_;
  }

  // The previous object is destroyed outside the lock.
  void store(std::shared_ptr<T> value) {
    const std::lock_guard lock(mutex_);
    value_.swap(value);
  }

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<T> value_;
};

}  // namespace dunlin
