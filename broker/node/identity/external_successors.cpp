#include "broker/node/identity/external_successors.hpp"

#include "base/log.hpp"
#include "broker/api/user_purge.hpp"

namespace dunlin {

void external_successors::start(api::provider& p) {
  const std::lock_guard lock(mutex_);
  node_ = &p;
}

// Purges search the open commands, so few run at once.
api::task<> external_successors::purge(std::string name) {
  constexpr size_t running_max = 32;
  {
    const std::lock_guard lock(mutex_);
    if (!node_ || running_.size() >= running_max || !running_.insert(name).second) co_return;
  }
  const api::result<bool> purged = co_await api::attempt(api::purge_former_user(*node_, name));
  if (!purged)
    log::warn("former_user_not_purged", {{"user", name}, {"error", purged.error().body}});
  else if (*purged)
    log::info("former_user_purged", {{"user", name}});
  const std::lock_guard lock(mutex_);
  running_.erase(name);
}

}  // namespace dunlin
