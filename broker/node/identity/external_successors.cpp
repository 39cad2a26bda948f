#include "broker/node/identity/external_successors.hpp"

#include <utility>

#include "base/log.hpp"

namespace dunlin {

void external_successors::start(std::shared_ptr<const api::provider> p, api::catalog_ptr c) {
  const std::lock_guard lock(mutex_);
  node_ = std::move(p);
  catalog_ = std::move(c);
}

// Purges search the open commands, so few run at once.
void external_successors::purge(const std::string& name) {
  constexpr size_t running_max = 32;
  {
    const std::lock_guard lock(mutex_);
    if (!node_ || running_.size() >= running_max || !running_.insert(name).second) return;
  }
  api::purge_former_user(node_, catalog_, name, [this, name](const api::response& r) {
    if (r.status == 200) log::info("former_user_purged", {{"user", name}});
    if (r.status >= 400) log::warn("former_user_not_purged", {{"user", name}, {"error", r.body}});
    const std::lock_guard lock(mutex_);
    running_.erase(name);
  });
}

}  // namespace dunlin
