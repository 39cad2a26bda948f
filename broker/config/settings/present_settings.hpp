// The settings in force, for all threads. A reload replaces them while reactors read them.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <utility>

#include "broker/config/settings/settings.hpp"

namespace dunlin {

class present_settings {
 public:
  // The reference is for a reactor's thread and good until its turn ends.
  const settings& in_force() const { return *present_.load(std::memory_order_acquire); }
  const proto::Limits& limits() const { return in_force().limits; }

  // The same for any thread and for as long as the caller needs them.
  settings_ptr shared_settings() const {
    const std::lock_guard lock(mutex_);
    return settings_;
  }
  // A connection keeps the limits for days, and must not keep the rest.
  std::shared_ptr<const proto::Limits> shared_limits() const {
    const std::lock_guard lock(mutex_);
    return limits_;
  }

 protected:
  // Returns the former settings. Every reactor may read them until its turn ends.
  settings_ptr replace(settings_ptr next) {
    const std::lock_guard lock(mutex_);
    limits_ = std::make_shared<const proto::Limits>(next->limits);
    present_.store(next.get(), std::memory_order_release);
    return std::exchange(settings_, std::move(next));
  }

 private:
  mutable std::mutex mutex_;
  settings_ptr settings_;
  std::shared_ptr<const proto::Limits> limits_;    // a copy of those in settings_
  std::atomic<const settings*> present_{nullptr};  // settings_, for readers without the lock
};

}  // namespace dunlin
