#include "broker/node/identity/previous_secrets.hpp"

#include <utility>

#include "broker/access/catalog/device_secrets.hpp"

namespace dunlin {

void previous_secrets::start(api::provider& p) {
  {
    const std::lock_guard lock(mutex_);
    node_ = &p;
  }
  api::start(write_waiting());
}

api::task<> previous_secrets::end(std::string client_id, std::string signature) {
  co_await api::callback<>([&](auto& done) {
    std::unique_lock lock(mutex_);
    waiting_[std::move(client_id)] = {std::move(signature), done};
    const bool was_busy = std::exchange(is_busy_, true);
    api::provider* const node = node_;
    lock.unlock();
    if (node)
      node->after(wait_max, done);
    else
      done();
    if (!was_busy) api::start(write_waiting());
  });
}

api::task<> previous_secrets::write_waiting() {
  for (uses batch = take_batch(); !batch.empty(); batch = take_batch()) {
    const api::result<> written = co_await api::attempt(
        writer_.change({}, [&](const catalog::store& items) { return edit(batch, items); }));
    if (written) {
      for (const auto& [client_id, u] : batch) u.done();
      continue;
    }
    {
      const std::lock_guard lock(mutex_);
      waiting_.merge(batch);
    }
    co_await api::sleep_for(*node_, std::chrono::seconds(1));
  }
}

previous_secrets::uses previous_secrets::take_batch() {
  constexpr size_t batch_max = 2'000;
  uses batch;
  const std::lock_guard lock(mutex_);
  while (!waiting_.empty() && batch.size() < batch_max)
    batch.insert(waiting_.extract(waiting_.begin()));
  is_busy_ = !batch.empty();
  return batch;
}

api::result<api::catalog_change> previous_secrets::edit(const uses& batch,
                                                        const catalog::store& items) const {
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
