#include "broker/node/identity/external_successors.hpp"

#include <utility>

#include "base/log.hpp"
#include "broker/access/catalog/former_users.hpp"

namespace dunlin {

void external_successors::start(std::shared_ptr<const api::provider> p) {
  const std::lock_guard lock(mutex_);
  node_ = std::move(p);
}

// Purges search the open commands, so few run at once.
void external_successors::purge(const std::string& name) {
  constexpr size_t running_max = 32;
  {
    const std::lock_guard lock(mutex_);
    if (!node_ || running_.size() >= running_max || !running_.insert(name).second) return;
  }
  api::purge_sessions_and_commands(node_, name, [this, name](const api::response& r) {
    r.status == 200 ? forget(name) : end(name, r);
  });
}

void external_successors::forget(const std::string& name) {
  const auto edit = [name](const catalog::store& items) {
    api::catalog_change change;
    const absl::Status s = catalog::forget_former_user(items, name, change.items);
    return s.ok() ? change : api::catalog_change(api::disk_fault(s));
  };
  writer_.change(std::string(catalog::user_kind) + name, edit,
                 [this, name](const api::response& r) { end(name, r); });
}

void external_successors::end(const std::string& name, const api::response& r) {
  if (r.status == 200)
    log::info("former_user_purged", {{"user", name}});
  else
    log::warn("former_user_not_purged", {{"user", name}, {"error", r.body}});
  const std::lock_guard lock(mutex_);
  running_.erase(name);
}

}  // namespace dunlin
