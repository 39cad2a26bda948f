#include "broker/node/identity/previous_secrets.hpp"

#include <atomic>
#include <utility>

#include "broker/access/catalog/device_secrets.hpp"

namespace dunlin {

void previous_secrets::start(std::shared_ptr<const api::provider> p) {
  {
    const std::lock_guard lock(mutex_);
    node_ = std::move(p);
  }
  write_next();
}

void previous_secrets::end(const std::string& client_id, const std::string& signature,
                           std::function<void()> done) {
  const auto once = [called = std::make_shared<std::atomic<bool>>(false), done = std::move(done)] {
    if (!called->exchange(true)) done();
  };
  std::unique_lock lock(mutex_);
  waiting_[client_id] = {signature, once};
  const bool was_busy = std::exchange(is_busy_, true);
  const auto node = node_;
  lock.unlock();
  node ? node->after(wait_max, once) : once();
  if (!was_busy) write_next();
}

void previous_secrets::write_next() {
  constexpr size_t batch_max = 2'000;
  const auto batch = std::make_shared<uses>();
  {
    const std::lock_guard lock(mutex_);
    while (!waiting_.empty() && batch->size() < batch_max)
      batch->insert(waiting_.extract(waiting_.begin()));
    is_busy_ = !batch->empty();
  }
  if (batch->empty()) return;
  const auto written = [this, batch](const api::response& r) {
    if (r.status == 200) {
      for (const auto& [client_id, u] : *batch) u.done();
      return write_next();
    }
    {
      const std::lock_guard lock(mutex_);
      waiting_.merge(*batch);
    }
    node_->after(std::chrono::seconds(1), [this] { write_next(); });
  };
  writer_.change(
      {}, [this, batch](const catalog::store& items) { return edit(*batch, items); }, written);
}

api::catalog_change previous_secrets::edit(const uses& batch, const catalog::store& items) const {
  api::catalog_change change;
  // Without a database nothing detects a conflict. With the lowest possible stamp, this change
  // cannot undo a removal that another node has made meanwhile.
  change.is_restore = !database_;
  for (const auto& [client_id, u] : batch) {
    const auto found = items.find("device/" + client_id);
    if (!found.ok()) return api::disk_fault(found.status());
    // The secret may have been replaced again since the login.
    if (!*found || (*found)->previous_secret().empty() ||
        catalog::find_used_secret(**found, u.signature, client_id, 0) !=
            catalog::used_secret::current)
      continue;
    change.items.push_back(catalog::without_previous_secret(**found));
    change.items.back().set_stamp((*found)->stamp() + 1);
  }
  return change;
}

}  // namespace dunlin
