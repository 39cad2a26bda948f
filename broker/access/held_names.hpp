// The users that cannot log in yet, because a former user of their name still has sessions
// (broker/node/identity/configured_users.hpp). Any thread.
#pragma once

#include <atomic>
#include <functional>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace dunlin::access {

class held_names {
 public:
  using names = std::set<std::string, std::less<>>;

  void set(names all) {
    const std::lock_guard lock(mutex_);
    all_ = std::move(all);
    has_any_ = !all_.empty();
  }
  bool has(std::string_view name) const {
    if (!has_any_) return false;
    const std::lock_guard lock(mutex_);
    return all_.contains(name);
  }

 private:
  mutable std::mutex mutex_;
  names all_;
  std::atomic<bool> has_any_{false};
};

}  // namespace dunlin::access
